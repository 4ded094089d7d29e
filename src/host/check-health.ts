import { isEngineError } from "../base/errors.ts";
import { checkNoOptions } from "../client/api/arguments/no-options.ts";
import { connectAdminLike } from "../client/remote/admin/remote-admin.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import type { Health } from "../console/health/health-types.ts";
import { readHealth } from "../console/health/read-health.ts";
import { isPromised } from "../coordination/promised/start-gate.ts";
import type { Engine } from "./engine.ts";
import type { EngineHandle } from "./engine-handle.ts";
import { isRemote, sourceGate } from "./store-source.ts";

const timeoutMsMax = 5_000;

/**
 * Returns what the console's overview shows: the problems of the node, the store, the backups, the
 * settings, the queues, the schedules and the locks. It takes at most five seconds. A part that cannot
 * be read in that time, or with the user's permissions, is named in `unchecked`.
 *
 * It also reports the workers and schedules of `source` that have stopped or cannot work. Only their
 * own process knows that, so call it in each process that has some.
 *
 * `source` may be a promise. If it is still pending after the five seconds, that is a problem of the node.
 *
 * @example
 * const { problems } = await checkHealth(engine);
 * for (const { area, name, message } of problems) console.warn(area, name, message);
 * @throws EngineError `INVALID_REQUEST` if `source` is neither an engine nor a client from `connect`
 */
export async function checkHealth(
  source: Engine | RemoteClient | PromiseLike<Engine | RemoteClient>,
  ...extra: []
): Promise<Health> {
  checkNoOptions("checkHealth", extra);
  if (!isPromised(source)) return await healthOf(source, timeoutMsMax);
  try {
    return await sourceGate(source).call({ timeoutMs: timeoutMsMax }, (given, left) =>
      healthOf(given, left.timeoutMs),
    );
  } catch (error) {
    if (!isEngineError(error, "WAIT_TIMEOUT")) throw error;
    const status = () => Promise.reject(error);
    const health = await readHealth({ client: undefined, status, timeoutMs: timeoutMsMax });
    return { ...health, unchecked: ["The queues, schedules and locks were not checked."] };
  }
}

async function healthOf(source: Engine | RemoteClient, timeoutMs: number): Promise<Health> {
  if (isRemote("checkHealth", source)) {
    await using admin = connectAdminLike(source);
    const members = () => source.listMembers();
    return await readHealth({ client: source, status: () => admin.status(), members, timeoutMs });
  }
  return await readHealth({
    client: source.client(),
    status: () => source.admin.status(),
    members: () => source.client().listMembers(),
    directory: (source as Engine & Pick<EngineHandle, "directoryAccess">).directoryAccess,
    timeoutMs,
  });
}
