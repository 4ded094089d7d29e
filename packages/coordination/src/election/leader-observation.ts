import type { KeyRecord } from "@d-engine/client";
import { EngineError } from "@d-engine/core";
import { keyString, PrefixFollower } from "../follow/prefix-follower.js";
import type { RecipePorts } from "../recipe-ports.js";

/** The leader of an election. */
export interface Leader {
  /** The value that the leader was elected with, or last proclaimed. */
  readonly value: Uint8Array;
  /** The leader's fencing token, which is higher than any previous leader's. */
  readonly token: number;
  /** The revision at which the value was written. */
  readonly revision: number;
}

/** Options for `observe`. */
export interface ObserveOptions {
  /** Stops observing. The iteration rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Limits on the candidates' count and total size. Exceeding them fails with `RATE_LIMITED`. */
const candidatesMax = 1_000_000;
const bytesMax = 256 * 1024 * 1024;

type Result = IteratorResult<Leader | undefined, undefined>;

/** Watches an election's candidates and buffers the latest leader change until it is read. */
export class LeaderObservation implements AsyncIterableIterator<Leader | undefined, undefined> {
  readonly #follower: PrefixFollower;
  readonly #signal: AbortSignal | undefined;
  #first: KeyRecord | undefined;
  /** Whether the consumer has yet to read a leader change. The initial state counts as one. */
  #hasChanged = false;
  #isKnown = false;
  #end: { readonly error: unknown } | undefined;
  #isIterated = false;
  #wake: (() => void) | undefined;

  constructor(ports: RecipePorts, prefix: string, { signal }: ObserveOptions) {
    signal?.throwIfAborted();
    this.#signal = signal;
    this.#follower = new PrefixFollower({
      ports,
      prefix,
      entriesMax: candidatesMax,
      bytesMax,
      onChanges: () => this.#updateLeader(),
      onLiveChange: () => undefined,
      onFailure: (error) => this.#finish(error),
      onEngineClose: () => this.#finish(undefined),
    });
    signal?.addEventListener("abort", this.#onAbort, { once: true });
  }

  [Symbol.asyncIterator](): this {
    if (this.#isIterated) throw secondConsumer();
    this.#isIterated = true;
    return this;
  }

  async next(): Promise<Result> {
    if (this.#wake !== undefined) throw secondConsumer();
    while (!this.#hasChanged && this.#end === undefined) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
    const end = this.#end;
    if (end !== undefined) {
      // Throw the error only once; later `next` calls report the end of the iteration.
      this.#end = { error: undefined };
      if (end.error !== undefined) throw end.error;
      return over;
    }
    this.#hasChanged = false;
    return { done: false, value: this.#first && leaderOf(this.#first) };
  }

  async return(): Promise<Result> {
    this.#finish(undefined);
    return over;
  }

  readonly #onAbort = (): void => this.#finish(this.#signal?.reason);

  #updateLeader(): void {
    const first = this.#stillFirst() ?? earliest(this.#follower.records.values());
    if (this.#isKnown && first?.modRevision === this.#first?.modRevision) return;
    this.#first = first;
    this.#isKnown = true;
    this.#hasChanged = true;
    this.#wake?.();
  }

  /**
   * Candidates join at the back with a new key, so the leader stays first until its key is deleted.
   */
  #stillFirst(): KeyRecord | undefined {
    return this.#first && this.#follower.records.get(keyString(this.#first.key));
  }

  #finish(error: unknown): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    this.#follower.close();
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#wake?.();
  }
}

function earliest(records: Iterable<KeyRecord>): KeyRecord | undefined {
  let first: KeyRecord | undefined;
  for (const record of records) {
    if (first === undefined || record.createRevision < first.createRevision) first = record;
  }
  return first;
}

function leaderOf({ value, createRevision, modRevision }: KeyRecord): Leader {
  return { value, token: createRevision, revision: modRevision };
}

const over: Result = { done: true, value: undefined };

function secondConsumer(): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    "an observation can have only one consumer; call observe again for each consumer",
  );
}
