/**
 * Runs lock holders, lease holders and watchers until stdin closes, and prints their observations
 * as JSON lines.
 */

import { connect, type EngineClient, isEngineError } from "d-engine/client";
import { Prng } from "../../../harness/index.ts";
import { runHolder } from "./holder.ts";
import { runLessee } from "./lessee.ts";
import type { Sighting } from "./sighting.ts";
import type { CoordinationSiteOptions } from "./site-options.ts";
import { watchEverything } from "./watcher.ts";

const options = JSON.parse(process.argv[2] ?? "") as CoordinationSiteOptions;
const { name, endpoints, locks } = options;
const startNs = BigInt(options.startNs);
const nowNs = (): number => Number(process.hrtime.bigint() - startNs);
const stop = new AbortController();
process.stdin.on("end", () => stop.abort()).resume();
const { signal } = stop;
const random = new Prng(options.seed);
const record = (sighting: Sighting): void => {
  process.stdout.write(`${JSON.stringify(sighting)}\n`);
};

const client = await connected();
if (client !== undefined) {
  const asked = (kind: string) => ({
    name: `${name}.${kind}`,
    client,
    random: random.split(kind),
    nowNs,
    record,
    signal,
  });
  await Promise.all([
    watchEverything({ ...asked("watcher"), below: options.watchedBelow }),
    runLessee(asked("lessee")),
    runHolder({ ...asked("holder"), locks }),
  ]);
  await client.close();
}

/** Connects to the cluster, retrying until it is available. */
async function connected(): Promise<EngineClient | undefined> {
  while (!signal.aborted) {
    try {
      return await connect(endpoints, { signal });
    } catch (error) {
      if (signal.aborted) return undefined;
      if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
    }
  }
  return undefined;
}
