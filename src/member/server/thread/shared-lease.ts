import { realTime } from "../../../base/timing/real-time.ts";

/** The leader lease state that the engine's thread shares with the caller's thread. */
export interface LeaseMemory {
  /** [0] is the lease expiry, in microseconds of `process.hrtime`; [1] is the applied revision. */
  readonly words: BigInt64Array;
}

export function newLeaseMemory(): LeaseMemory {
  return { words: new BigInt64Array(new SharedArrayBuffer(2 * BigInt64Array.BYTES_PER_ELEMENT)) };
}

/*
 * Each thread's `performance.now` has its own origin, but `process.hrtime` is common to both. Each
 * side measures the offset once, by reading the two clocks. The publisher reads `hrtime` first and
 * the reader reads it last, so that any delay between the readings can only shorten the lease.
 */

function hrtimeUs(): number {
  return Number(realTime.hrtimeNs()) / 1_000;
}

/** Runs in the node's thread and publishes the lease expiry and the applied revision. */
export class LeasePublisher {
  readonly #words: BigInt64Array;
  readonly #offsetUs: number;

  constructor({ words }: LeaseMemory) {
    this.#words = words;
    const commonUs = hrtimeUs();
    this.#offsetUs = commonUs - realTime.nowMs() * 1_000;
  }

  /**
   * Call this before any client can observe a write newer than `revision`. From then on, pass
   * `-Infinity` as `untilMs` until the applied revision includes that write.
   *
   * A single voter's unlimited lease is not published: if this thread died, another process could
   * take over the data directory before the reading thread noticed. Any finite lease expires before
   * a new node on the same directory votes or becomes leader (rule: lease-timeouts).
   */
  publish(untilMs: number, revision: number): void {
    if (!Number.isFinite(untilMs)) {
      Atomics.store(this.#words, 0, 0n);
      return;
    }
    // Store the revision first, so that a reader of this lease sees this revision or a later one.
    Atomics.store(this.#words, 1, BigInt(revision));
    Atomics.store(this.#words, 0, BigInt(Math.floor(untilMs * 1_000 + this.#offsetUs)));
  }
}

/** Runs in the caller's thread and decides whether its cache may serve a lease read. */
export class LeaseReader {
  readonly #words: BigInt64Array;
  readonly #offsetUs: number;

  constructor({ words }: LeaseMemory) {
    this.#words = words;
    const ownUs = realTime.nowMs() * 1_000;
    this.#offsetUs = hrtimeUs() - ownUs;
  }

  /**
   * Whether a value just read at `revision` is valid as a lease read (rule: monotonic-time). Loads
   * the lease expiry, the clock and the applied revision, in that order. If the check passes, the
   * lease was valid when its expiry was loaded, and the applied revision covers every write visible
   * by then. A system suspend is detected at the node's next tick, 10 ms later.
   */
  holds(revision: number): boolean {
    const untilUs = Number(Atomics.load(this.#words, 0));
    if (realTime.nowMs() * 1_000 + this.#offsetUs >= untilUs) return false;
    return Number(Atomics.load(this.#words, 1)) <= revision;
  }
}
