import { SingleReader } from "../../client/api/single-reader.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import { keyString, PrefixFollower } from "../follow/prefix-follower.ts";
import type { RecipePorts } from "../recipe-ports.ts";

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

/** Watches an election's candidates and buffers the latest leader change until it is read. */
export class LeaderObservation extends SingleReader<Leader | undefined> {
  readonly #follower: PrefixFollower;
  #first: KeyRecord | undefined;
  /** Whether the consumer has yet to read a leader change. The initial state counts as one. */
  #hasChanged = false;
  #isKnown = false;

  constructor(ports: RecipePorts, prefix: string, { signal }: ObserveOptions) {
    super("observation", signal);
    signal?.throwIfAborted();
    this.#follower = new PrefixFollower({
      ports,
      prefix,
      entriesMax: candidatesMax,
      bytesMax,
      onChanges: () => this.#updateLeader(),
      onLiveChange: () => undefined,
      onFailure: (error) => this.end(error),
      onEngineClose: () => this.end(undefined),
    });
    this.open();
  }

  protected take(): IteratorYieldResult<Leader | undefined> | undefined {
    if (this.isOver || !this.#hasChanged) return undefined;
    this.#hasChanged = false;
    return { done: false, value: this.#first && leaderOf(this.#first) };
  }

  protected release(): void {
    this.#follower.close();
  }

  #updateLeader(): void {
    const first = this.#stillFirst() ?? earliest(this.#follower.records.values());
    if (this.#isKnown && first?.modRevision === this.#first?.modRevision) return;
    this.#first = first;
    this.#isKnown = true;
    this.#hasChanged = true;
    this.wakeSoon();
  }

  /**
   * Candidates join at the back with a new key, so the leader stays first until its key is deleted.
   */
  #stillFirst(): KeyRecord | undefined {
    return this.#first && this.#follower.records.get(keyString(this.#first.key));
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
