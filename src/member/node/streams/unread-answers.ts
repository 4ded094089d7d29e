import type { Clock } from "../../../base/ports/clock.ts";

export interface UnreadAnswersSetup {
  readonly clock: Pick<Clock, "nowMs">;
  /** Maximum size of the unread responses across all calls on the node. */
  readonly bytesMax: number;
  /** Called with the number of calls ended to free memory, and their shortest stall time. */
  readonly onEnded?: ((calls: number, stillMs: number) => void) | undefined;
}

/** A response that several calls share, and that is counted only once. */
export interface SharedAnswer {
  readonly bytes: number;
  /** Number of calls that have not consumed the response. Maintained by `UnreadAnswers`. */
  holders: number;
}

/** A call must be stalled for at least this long before it is ended to free memory. */
const stalledMsMin = 1_000;
/** Minimum interval between two sweeps for stalled calls. */
const sweepIntervalMs = 100;

/**
 * Tracks the responses that a node's callers have not read yet. When their total size exceeds
 * `bytesMax`, it ends the calls that have been stalled longest, so that stuck callers cannot take
 * memory from active ones. It also defers further reads for callers that already have unread
 * responses.
 */
export class UnreadAnswers {
  readonly #setup: UnreadAnswersSetup;
  readonly #readers = new Set<AnswerReader>();
  #bytes = 0;
  #endedCalls = 0;
  #lastSweepMs = Number.NEGATIVE_INFINITY;

  constructor(setup: UnreadAnswersSetup) {
    this.#setup = setup;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get endedCalls(): number {
    return this.#endedCalls;
  }

  /** Whether callers with unread responses may receive more. Ends stalled calls if necessary. */
  get hasRoom(): boolean {
    if (this.#bytes >= this.#setup.bytesMax) this.#evictStalled();
    return this.#bytes < this.#setup.bytesMax;
  }

  /** Registers a call. `drop` must abort the call and discard its unread responses. */
  open(drop: () => void): AnswerReader {
    return new AnswerReader(drop, this);
  }

  /** Called only by `AnswerReader`. */
  hold(answer: SharedAnswer): void {
    answer.holders += 1;
    if (answer.holders > 1) return;
    this.#bytes += answer.bytes;
    if (this.#bytes >= this.#setup.bytesMax) this.#evictStalled();
  }

  release(answer: SharedAnswer): void {
    answer.holders -= 1;
    if (answer.holders === 0) this.#bytes -= answer.bytes;
  }

  changed(reader: AnswerReader, bytes: number): void {
    if (bytes < reader.bytes || reader.bytes === 0) reader.movedMs = this.#setup.clock.nowMs();
    this.#bytes += bytes - reader.bytes;
    if (reader.bytes === 0) this.#readers.add(reader);
    if (bytes === 0) this.#readers.delete(reader);
    const hasGrown = bytes > reader.bytes;
    reader.bytes = bytes;
    if (hasGrown && this.#bytes >= this.#setup.bytesMax) this.#evictStalled();
  }

  #evictStalled(): void {
    const { clock, bytesMax, onEnded } = this.#setup;
    const nowMs = clock.nowMs();
    if (nowMs - this.#lastSweepMs < sweepIntervalMs) return;
    this.#lastSweepMs = nowMs;
    const still = [...this.#readers]
      .filter(({ movedMs }) => nowMs - movedMs >= stalledMsMin)
      .sort((one, other) => one.movedMs - other.movedMs);
    let calls = 0;
    let stillMs = 0;
    for (const reader of still) {
      if (this.#bytes < bytesMax) break;
      calls += 1;
      stillMs = nowMs - reader.movedMs;
      reader.drop();
      reader.close();
    }
    this.#endedCalls += calls;
    if (calls > 0) onEnded?.(calls, stillMs);
  }
}

/** Tracks the unread responses of one call. */
export class AnswerReader {
  readonly drop: () => void;
  readonly #node: UnreadAnswers;
  #shared: SharedAnswer[] = none;
  /** Unread bytes, excluding shared responses. Maintained by `UnreadAnswers`, like `movedMs`. */
  bytes = 0;
  /** When the caller last made progress, or first had something to read. */
  movedMs = 0;

  constructor(drop: () => void, node: UnreadAnswers) {
    this.drop = drop;
    this.#node = node;
  }

  /** Sets the call's unread bytes, excluding shared responses. */
  unread(bytes: number): void {
    if (bytes !== this.bytes) this.#node.changed(this, bytes);
  }

  /** Counts a shared response as unread by this call. */
  hold(answer: SharedAnswer): void {
    this.#shared = [...this.#shared, answer];
    this.#node.hold(answer);
  }

  /** Marks a shared response as consumed by this call. */
  release(answer: SharedAnswer): void {
    const at = this.#shared.indexOf(answer);
    if (at === -1) return;
    this.#shared = this.#shared.filter((_, other) => other !== at);
    this.#node.release(answer);
  }

  /** Releases everything when the call ends. Idempotent. */
  close(): void {
    for (const answer of this.#shared) this.#node.release(answer);
    this.#shared = none;
    this.unread(0);
  }
}

const none: SharedAnswer[] = [];
