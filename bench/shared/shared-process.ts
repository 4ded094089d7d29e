/** One of the processes that share a data directory. */

import { SharedEngine } from "d-engine";
import { connect, type EngineClient } from "d-engine/client";
import { runAsLeader } from "d-engine/coordination";
import { answerRequests } from "../asked-process.ts";
import { median } from "../judge/statistics.ts";
import type { SharedAnswer, SharedRequest } from "./shared-requests.ts";

const fillConcurrency = 200;
/** Long enough that waiting for the lease to expire would stand out in the results. */
const leaderTtlMs = 60_000;

let engine: SharedEngine | undefined;
let client: EngineClient | undefined;
let overNetwork: EngineClient | undefined;

answerRequests<SharedRequest, SharedAnswer>(async (request) => {
  const ms = await execute(request);
  return { isHost: engine?.host?.isSelf === true, ms };
});

async function execute(request: SharedRequest): Promise<number> {
  if (request.kind === "start") {
    const { dataDir, listen } = request;
    engine = await SharedEngine.start(listen === undefined ? dataDir : { dataDir, listen });
    client = engine.client();
    return 0;
  }
  if (request.kind === "fill") {
    let next = 0;
    const value = new Uint8Array(request.valueBytes);
    const fill = async (): Promise<void> => {
      while (next < request.keys) await client!.put(`keys/${next++}`, value);
    };
    await Promise.all(Array.from({ length: fillConcurrency }, fill));
    return 0;
  }
  if (request.kind === "lead") {
    await new Promise<void>((resolve) => {
      const work = (): Promise<never> => {
        resolve();
        return new Promise(() => undefined);
      };
      void runAsLeader(client!, "bench", work, { ttlMs: leaderTtlMs });
    });
    return 0;
  }
  return await call(request);
}

async function call(request: Extract<SharedRequest, { kind: "call" }>): Promise<number> {
  const { address, operation, durationMs, valueBytes } = request;
  if (address !== undefined) overNetwork ??= await connect([address]);
  const caller = address === undefined ? client! : overNetwork!;
  const value = new Uint8Array(valueBytes);
  const taken: number[] = [];
  const untilMs = performance.now() + durationMs;
  for (let beganMs = performance.now(); beganMs < untilMs; beganMs = performance.now()) {
    if (operation === "put") await caller.put("key", value);
    else await caller.get("key");
    taken.push(performance.now() - beganMs);
  }
  return median(taken);
}
