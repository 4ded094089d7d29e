/** The child process that runs a node for the snapshot benchmarks. */
import { setTimeout as pause } from "node:timers/promises";
import { EmbeddedEngine } from "d-engine";
import { answerRequests } from "../asked-process.ts";
import { nthKey, ScratchKeys } from "../load/keys.ts";
import { PutLoad } from "../load/put-load.ts";
import type { FreezeOptions, FreezeSample, NodeAnswer, NodeRequest } from "./node-requests.ts";

const readyTimeoutMs = 120_000;
/** Generous, so that calls do not time out on a busy machine. */
const requestTimeoutMs = 30_000;
const fillBatchSize = 1000;

let engine: EmbeddedEngine | undefined;

answerRequests<NodeRequest, NodeAnswer>(async (request) => {
  switch (request.kind) {
    case "start":
      await start(request.dataDir);
      return {};
    case "fill":
      await fill(request.keys, request.valueBytes);
      return {};
    case "freeze":
      return { freeze: await freeze(request) };
    case "close":
      await engine?.close();
      return {};
  }
});

async function start(dataDir: string): Promise<void> {
  engine = await EmbeddedEngine.start({ dataDir, requestTimeoutMs });
  await engine.waitReady({ timeoutMs: readyTimeoutMs });
}

async function fill(keys: number, valueBytes: number): Promise<void> {
  const client = running().client();
  const value = new Uint8Array(valueBytes).fill(0x76);
  for (let from = 0; from < keys; from += fillBatchSize) {
    const length = Math.min(fillBatchSize, keys - from);
    const put = (_: unknown, n: number) => client.put(nthKey(from + n), value);
    await Promise.all(Array.from({ length }, put));
  }
}

async function freeze(options: FreezeOptions): Promise<FreezeSample> {
  const { admin } = running();
  const client = running().client();
  const put = (key: Uint8Array, value: Uint8Array) => client.put(key, value);
  const { callers, keys, valueBytes, quietMs } = options;
  const load = new PutLoad(put, new ScratchKeys(keys), valueBytes, callers);
  try {
    await pause(quietMs / 4);
    const before = await load.measure(pause(quietMs));
    const saving = admin.saveSnapshot({ consistency: "eventual", timeoutMs: readyTimeoutMs });
    const during = await load.measure(saving);
    const after = await load.measure(pause(quietMs));
    return { before, during, after, bytes: (await saving).bytes };
  } finally {
    await load.stop();
  }
}

function running(): EmbeddedEngine {
  if (engine === undefined) throw new Error("the node was not started");
  return engine;
}
