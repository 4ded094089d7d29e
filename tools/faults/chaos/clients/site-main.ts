/**
 * Runs one host's clients until stdin closes, and prints each finished operation as a JSON line.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import * as presentBuild from "d-engine/client";
import { isEngineError } from "d-engine/client";
import { Prng } from "../../../harness/index.ts";
import { ChaosClient } from "./chaos-client.ts";
import type { SiteOptions } from "./site-options.ts";

const options = JSON.parse(process.argv[2] ?? "") as SiteOptions;
const startNs = BigInt(options.startNs);
const nowNs = (): number => Number(process.hrtime.bigint() - startNs);
const stop = new AbortController();
process.stdin.on("end", () => stop.abort()).resume();

type ClientBuild = Pick<typeof presentBuild, "connect" | "connectLazily">;

const random = new Prng(options.seed);
const clients = Array.from({ length: options.clients }, (_, at) =>
  run(at + 1, random.split(`${at}`), presentBuild),
);
if (options.olderRoot !== undefined) {
  const require = createRequire(join(options.olderRoot, "package.json"));
  const olderBuild = require("d-engine/client") as ClientBuild;
  for (let number = 1; number <= options.clients; number++) {
    // `VersionCoverage` uses this name to count the responses that older clients received.
    const name = `${options.name}.older-${isSession(number) ? "session" : "calls"}-${number}`;
    clients.push(run(number, random.split(`older ${number}`), olderBuild, name));
  }
}
await Promise.all(clients);

/** Half the clients use the operation stream and half use unary calls. */
function isSession(number: number): boolean {
  return number % 2 === 1;
}

async function run(
  number: number,
  random: Prng,
  build: ClientBuild,
  name = `${options.name}.${number}`,
): Promise<void> {
  const { local, electionTimeoutMs, keyEpochsMax, sabotage, thinkMsMax } = options;
  const session = isSession(number);
  const client = await connected(build, session);
  if (client === undefined) return;
  await using reader = build.connectLazily([local.endpoint], { session });
  const chaosClient = new ChaosClient({
    name,
    client,
    local: { node: local.node, client: reader },
    random,
    nowNs,
    record: (operation) => void process.stdout.write(`${JSON.stringify(operation)}\n`),
    electionTimeoutMs,
    keyEpochsMax,
    sabotage,
  });
  while (!stop.signal.aborted) {
    await chaosClient.once();
    await pause(random.uniform(0, thinkMsMax));
  }
  await client.close();
}

/** Connects to the cluster, retrying until it is available. */
async function connected(
  build: ClientBuild,
  session: boolean,
): Promise<presentBuild.EngineClient | undefined> {
  while (!stop.signal.aborted) {
    try {
      return await build.connect(options.endpoints, { session, signal: stop.signal });
    } catch (error) {
      if (stop.signal.aborted) return undefined;
      if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
    }
  }
  return undefined;
}
