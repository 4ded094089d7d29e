import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import type { KeyRecord, Watch, WatchBatch, WatchEvent } from "../../../client/api/watch-types.ts";
import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import type { KvRecord } from "../../../store/kv/records/record.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { LocalWatch, WatchMessage, WatchSpec } from "../watch/local-watch.ts";
import type { MemberLag } from "./member-lag.ts";

export interface WatchSources {
  readonly lag: Pick<MemberLag, "isBehind" | "leaderRevision" | "subscribe">;
  readonly openLocal: (spec: WatchSpec) => LocalWatch;
  /** Returns a client of the other members. */
  readonly peers: () => Pick<EngineClient, "watch">;
}

/**
 * A watch that reads from this node, and from another member while this node is behind. Each source
 * starts after the last revision that was taken, so a switch loses and repeats nothing.
 */
export class RelayedWatch implements LocalWatch {
  readonly revision: number;
  onReadable: (() => void) | undefined;
  readonly #spec: WatchSpec;
  readonly #sources: WatchSources;
  readonly #unsubscribe: () => void;
  #takenRevision: number;
  #local: LocalWatch | undefined;
  #remote: Watch | undefined;
  /** The remote watch is read one batch at a time, so a slow reader slows it down. */
  #batch: WatchBatch | undefined;
  #failure: unknown;
  #wantsProgress = false;

  constructor(spec: WatchSpec, sources: WatchSources) {
    const { lag } = sources;
    this.#spec = spec;
    this.#sources = sources;
    const start = spec.startRevision ?? 0;
    if (!lag.isBehind) this.#openLocal(start);
    this.revision = this.#local?.revision ?? (start === 0 ? lag.leaderRevision : start - 1);
    this.#takenRevision = this.revision;
    if (lag.isBehind) this.#openRemote();
    this.#unsubscribe = lag.subscribe(() => this.#switch());
  }

  take(bytesMax?: number): WatchMessage | undefined {
    const message = this.#local === undefined ? this.#takeRemote() : this.#local.take(bytesMax);
    if (message === undefined) return undefined;
    this.#takenRevision = Math.max(this.#takenRevision, message.revision);
    if (message.kind === "progress") this.#wantsProgress = false;
    return message;
  }

  requestProgress(): void {
    this.#wantsProgress = true;
    if (this.#local !== undefined) this.#local.requestProgress();
    else void Promise.resolve().then(this.#wake);
  }

  close(): void {
    this.#unsubscribe();
    this.#closeSource();
  }

  async next(): Promise<IteratorResult<WatchMessage>> {
    while ((this.#local ?? this.#remote) !== undefined) {
      const value = this.take();
      if (value !== undefined) return { done: false, value };
      await new Promise<void>((resolve) => {
        this.onReadable = resolve;
      });
    }
    return { done: true, value: undefined };
  }

  async return(): Promise<IteratorResult<WatchMessage>> {
    this.close();
    this.#wake();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  readonly #wake = (): void => this.onReadable?.();

  #switch(): void {
    const { isBehind } = this.#sources.lag;
    if (isBehind === (this.#remote !== undefined)) return;
    try {
      if (isBehind) this.#openRemote();
      else this.#openLocal(this.#takenRevision + 1);
    } catch (error) {
      // Keep the old source. For example, a node that has installed a snapshot lacks the history.
      if (!isEngineError(error)) throw error;
    }
    if (this.#wantsProgress) this.requestProgress();
  }

  #openLocal(startRevision: number): void {
    const local = this.#sources.openLocal({ ...this.#spec, startRevision });
    this.#closeSource();
    this.#local = local;
    local.onReadable = this.#wake;
    void Promise.resolve().then(this.#wake);
  }

  #openRemote(): void {
    const { key, rangeEnd, prevKv = false } = this.#spec;
    const selection = rangeEnd ? { start: key, end: rangeEnd.length ? rangeEnd : undefined } : key;
    const options = { fromRevision: this.#takenRevision + 1, previous: prevKv };
    const remote = this.#sources.peers().watch(selection, options);
    this.#closeSource();
    this.#remote = remote;
    void this.#fetch(remote);
  }

  #closeSource(): void {
    this.#local?.close();
    void this.#remote?.return?.();
    this.#local = this.#remote = this.#batch = this.#failure = undefined;
  }

  async #fetch(remote: Watch): Promise<void> {
    const [result] = await Promise.allSettled([remote.next()]);
    if (remote !== this.#remote) return;
    if (result.status === "rejected") this.#failure = result.reason;
    else if (result.value.done) this.#failure = new EngineError("CLOSED", "the engine is closed");
    else this.#batch = result.value.value;
    this.#wake();
  }

  #takeRemote(): WatchMessage | undefined {
    const batch = this.#batch;
    if (batch !== undefined) {
      const { noPut, noDelete } = this.#spec;
      this.#batch = undefined;
      void this.#fetch(this.#remote!);
      const wanted = batch.events.filter(({ kind }) => !(kind === "put" ? noPut : noDelete));
      const { revision } = batch;
      if (wanted.length > 0) return { kind: "events", events: wanted.map(kvEventOf), revision };
      this.#takenRevision = revision;
    }
    if (this.#failure !== undefined) throw this.#failure;
    return this.#wantsProgress ? { kind: "progress", revision: this.#takenRevision } : undefined;
  }
}

function kvEventOf(event: WatchEvent): KvEvent {
  const { revision } = event;
  const previous = event.previous && kvRecordOf(event.previous);
  const key = keyToString(event.kind === "put" ? event.record.key : event.key);
  const record = event.kind === "put" ? kvRecordOf(event.record) : undefined;
  return { revision, key, record, previous };
}

function kvRecordOf({ value, createRevision, modRevision, version, lease }: KeyRecord): KvRecord {
  const { buffer: memory, byteOffset: from } = value;
  return { memory, from, to: from + value.length, createRevision, modRevision, version, lease };
}
