/** Generates load on one target. An embedded target runs in this same process. */
import { answerRequests } from "../asked-process.ts";
import { runClosedLoop } from "../load/closed-loop.ts";
import { runEvents } from "../load/event-load.ts";
import { fillKeys, prepareKeys } from "../load/keys.ts";
import { Latencies } from "../load/latencies.ts";
import { type Load, type LoadFigures, mustExist } from "../load/load.ts";
import { runLocalReads } from "../load/local-reads.ts";
import { runOpenLoop } from "../load/open-loop.ts";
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
    const { readLocal, put, read, isRemote, client } = this.#opened;
    if (load.operation === "event") {
      if (client === undefined) throw new Error("the target does not support watches");
      return await runEvents(client, { ...load, durationMs, valueBytes: this.#valueBytes });
    }
    const { operation } = load;
    if (operation === "local") {
      if (readLocal === undefined) throw new Error("the target does not support local reads");
      return await runLocalReads(readLocal, this.#keys, durationMs);
    }
    const value = new Uint8Array(this.#valueBytes).fill(0x76);
    const operate =
      operation === "put"
        ? (key: Uint8Array) => put(key, value)
        : (key: Uint8Array) => read(key, operation);
    if ("perSecond" in load) {
      const { perSecond } = load;
      const wait = isRemote ? "timer" : "turn";
      const loop = { perSecond, durationMs, wait } as const;
      const each =
        operation === "put" ? operate : (key: Uint8Array) => operate(key).then(mustExist);
      return await runOpenLoop(each, this.#keys, this.#latencies, loop);
    }
    const inMemory = !isRemote && (operation === "eventual" || operation === "lease");
    const loop = { callers: load.callers, durationMs, inMemory, mustFind: operation !== "put" };
    return await runClosedLoop(operate, this.#keys, this.#latencies, loop);
  }
}

let loaded: LoadedTarget | undefined;

answerRequests<LoadRequest, LoadAnswer>(async (request) => {
  if (request.kind === "open") {
    const opened = await openTarget(request.target, request.valueBytes);
    loaded = new LoadedTarget(opened, prepareKeys(request.keys), request.valueBytes);
    return {};
  }
  if (loaded === undefined) throw new Error("received a request before the target was opened");
  return await loaded.handle(request);
});
