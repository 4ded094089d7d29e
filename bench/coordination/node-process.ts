/** The child process that runs a node for the growth benchmark. */
import { setTimeout as pause } from "node:timers/promises";
import { EmbeddedEngine, type EngineClient } from "d-engine";
import { answerRequests } from "../asked-process.ts";
import { ScratchKeys } from "../load/keys.ts";
import { PutLoad } from "../load/put-load.ts";
import type { NodeAnswer, NodeRequest, NodeSetup, PutOptions } from "./node-requests.ts";

const readyTimeoutMs = 30_000;
/** Generous, so that calls do not time out on a busy machine. */
const requestTimeoutMs = 30_000;
const fillBatchSize = 1000;

class MeasuredNode {
  readonly #engine: EmbeddedEngine;
  readonly #client: EngineClient;
  readonly #keys: ScratchKeys;
  readonly #valueBytes: number;

  constructor(engine: EmbeddedEngine, { keys, valueBytes }: NodeSetup) {
    this.#engine = engine;
    this.#client = engine.client();
    this.#keys = new ScratchKeys(keys);
    this.#valueBytes = valueBytes;
  }

  static async start(setup: NodeSetup): Promise<MeasuredNode> {
    const { dataDir } = setup;
    const listen = "127.0.0.1:0";
    const engine = await EmbeddedEngine.start({
      dataDir,
      listen,
      requestTimeoutMs,
      // Disable snapshots.
      snapshotEntries: 2 ** 40,
      snapshotLogBytes: 2 ** 40,
      logBytesMax: 2 ** 50,
    });
    await engine.waitReady({ timeoutMs: readyTimeoutMs });
    const node = new MeasuredNode(engine, setup);
    await node.#fill();
    return node;
  }

  async handle(request: Exclude<NodeRequest, { kind: "start" }>): Promise<NodeAnswer> {
    switch (request.kind) {
      case "puts":
        return { load: await this.#puts(request) };
      case "close":
        await this.#engine.close();
        return {};
    }
  }

  async #fill(): Promise<void> {
    const value = new Uint8Array(this.#valueBytes).fill(0x76);
    for (let from = 0; from < this.#keys.length; from += fillBatchSize) {
      const length = Math.min(fillBatchSize, this.#keys.length - from);
      const put = (_: unknown, n: number) => this.#client.put(this.#keys.at(from + n), value);
      await Promise.all(Array.from({ length }, put));
    }
  }

  async #puts({ callers, durationMs }: PutOptions) {
    const load = this.#load(callers);
    try {
      await pause(durationMs / 4);
      return await load.measure(pause(durationMs));
    } finally {
      await load.stop();
    }
  }

  #load(callers: number): PutLoad {
    const put = (key: Uint8Array, value: Uint8Array) => this.#client.put(key, value);
    return new PutLoad(put, this.#keys, this.#valueBytes, callers);
  }
}

let node: MeasuredNode | undefined;

answerRequests<NodeRequest, NodeAnswer>(async (request) => {
  if (request.kind === "start") {
    node = await MeasuredNode.start(request);
    return {};
  }
  if (node === undefined) throw new Error("received a request before the node was started");
  return await node.handle(request);
});
