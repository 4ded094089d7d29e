import { isEngineError } from "../base/errors.ts";
import { checkNoOptions } from "../client/api/arguments/no-options.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import { within } from "../console/health/read-health.ts";
import { readJobMetrics } from "../console/metrics/read-job-metrics.ts";
import { isPromised } from "../coordination/promised/start-gate.ts";
import { readingsText } from "../member/server/observability/node-registry.ts";
import type { Engine } from "./engine.ts";
import { isRemote, sourceGate } from "./store-source.ts";

/** Prometheus gives up on a scrape after this long, by default. */
const timeoutMsMax = 10_000;

/**
 * Returns the metrics of all queues and schedules in Prometheus's text format. Serve them as
 * `text/plain` on a private route. They come from the store, so every process reports the same
 * figures, and the counters survive restarts. `source` may be a promise.
 *
 * It covers up to 100 queues of each kind and 100 schedules. If there are more, or the user may
 * not list some, `d_engine_queues_omitted` or `d_engine_schedules_omitted` is 1.
 *
 * @example
 * app.get("/metrics", async (_request, response) => {
 *   response.type("text/plain").send(await jobMetrics(engine));
 * });
 * @throws EngineError `WAIT_TIMEOUT` after ten seconds; the error of a read that fails;
 *   `PERMISSION_DENIED` if the user may list neither queues nor schedules; `INVALID_REQUEST` if
 *   `source` is neither an engine nor a client from `connect`
 */
export async function jobMetrics(
  source: Engine | RemoteClient | PromiseLike<Engine | RemoteClient>,
  ...extra: []
): Promise<string> {
  checkNoOptions("jobMetrics", extra);
  if (!isPromised(source)) return await metricsOf(source, timeoutMsMax);
  return await sourceGate(source).call({ timeoutMs: timeoutMsMax }, (given, left) =>
    metricsOf(given, left.timeoutMs),
  );
}

async function metricsOf(source: Engine | RemoteClient, timeoutMs: number): Promise<string> {
  const [client, { clusterId: cluster }] = isRemote("jobMetrics", source)
    ? [source, source.connectOptions]
    : [source.client(), source.identity];
  const { readings, errors } = await within(timeoutMs, readJobMetrics(client));
  // A scrape that succeeded without the queues would look as if all were well.
  for (const error of errors)
    if (errors.length > 1 || !isEngineError(error, "PERMISSION_DENIED")) throw error;
  return await readingsText(readings, cluster === undefined ? {} : { cluster });
}
