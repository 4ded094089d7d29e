/** Generates load on one target. A node runs in this same process. */
import { answerRequests } from "../asked-process.ts";
import { runClosedLoop } from "../load/closed-loop.ts";
import { fillKeys, prepareKeys } from "../load/keys.ts";
import { Latencies } from "../load/latencies.ts";
import type { Load, LoadFigures } from "../load/load.ts";
import type { LoadAnswer, LoadRequest } from "./load-requests.ts";
import { type Opened, openTarget } from "./open-target.ts";

class LoadedTarget {
  readonly #latencies = new Latencies();
  readonly #opened: Opened;
  readonly #keys: readonly Uint8Array[];
  readonly #valueBytes: number;

  constructor(opened: Opened, keys: readonly Uint8Array[], valueBytes: number) {
    this.#opened = opened;
    this.#keys = keys;
    this.#valueBytes = valueBytes;
  }

  async handle(request: Exclude<LoadRequest, { kind: "open" }>): Promise<LoadAnswer> {
    switch (request.kind) {
      case "fill":
        await fillKeys(this.#opened.put, this.#keys, this.#valueBytes);
        return {};
      case "load":
        return { load: await this.#load(request.load, request.durationMs) };
      case "leader": {
        const leaderId = await this.#opened.leaderId();
        return leaderId === undefined ? {} : { leaderId };
      }
      case "close":
        await this.#opened.close();
        return {};
    }
  }

  async #load(load: Load, durationMs: number): Promise<LoadFigures> {
    if (load.operation === "event") throw new Error("only etcd's client measures events");
    const { put, read } = this.#opened;
    const isPut = load.operation === "put";
    const value = new Uint8Array(this.#valueBytes).fill(0x76);
    const operate = isPut ? (key: Uint8Array) => put(key, value) : read;
    const loop = { callers: load.callers, durationMs, inMemory: false, mustFind: !isPut };
    return await runClosedLoop(operate, this.#keys, this.#latencies, loop);
  }
}

let loaded: LoadedTarget | undefined;

answerRequests<LoadRequest, LoadAnswer>(async (request) => {
  if (request.kind === "open") {
    const opened = await openTarget(request.target);
    loaded = new LoadedTarget(opened, prepareKeys(request.keys), request.valueBytes);
    return {};
  }
  if (loaded === undefined) throw new Error("received a request before the target was opened");
  return await loaded.handle(request);
});
