import { type KeyRange, lowerBound } from "../prefix-range.ts";

/**
 * Remembers what searches have learned about the deadlines on one clock, so that a large range is
 * examined once instead of once per call. It is not part of the replicated state.
 *
 * Invariant: the segments cover all keys, and no key expires before the bound of its segment.
 */
export class DeadlineBounds {
  readonly #segmentsMax: number;
  /** The first key of each segment, in order. */
  #starts = [""];
  #boundsMs = [Number.NEGATIVE_INFINITY];

  /** Above `segmentsMax`, neighbors are joined. That only makes later searches examine more keys. */
  constructor(segmentsMax = 8_192) {
    this.#segmentsMax = segmentsMax;
  }

  get size(): number {
    return this.#starts.length;
  }

  /** Notes a key's new deadline. Renewals and deletions need no call, since they keep bounds true. */
  lower(key: string, deadlineMs: number): void {
    const at = this.#segmentOf(key);
    if (deadlineMs < this.#boundsMs[at]!) this.#boundsMs[at] = deadlineMs;
  }

  /** Notes that no key in a range expires before `boundMs`. */
  set({ from, to }: KeyRange, boundMs: number): void {
    if (from >= to) return;
    const first = lowerBound(this.#starts, from);
    const last = this.#segmentOf(to);
    this.#starts.splice(first, last + 1 - first, from, to);
    this.#boundsMs.splice(first, last + 1 - first, boundMs, this.#boundsMs[last]!);
    if (this.size <= this.#segmentsMax) return;
    const bounds = this.#boundsMs;
    this.#starts = this.#starts.filter((_, at) => at % 2 === 0);
    this.#boundsMs = this.#starts.map((_, at) => Math.min(...bounds.slice(2 * at, 2 * at + 2)));
  }

  /** Returns the first part of a range in which a key may be due at `nowMs`. */
  firstDue({ from, to }: KeyRange, nowMs: number): KeyRange | undefined {
    if (from >= to) return undefined;
    const first = this.#segmentOf(from);
    const end = lowerBound(this.#starts, to);
    let start = first;
    while (start < end && this.#boundsMs[start]! > nowMs) start++;
    if (start === end) return undefined;
    let after = start + 1;
    while (after < end && this.#boundsMs[after]! <= nowMs) after++;
    return {
      from: start === first ? from : this.#starts[start]!,
      to: after === end ? to : this.#starts[after]!,
    };
  }

  #segmentOf(key: string): number {
    const at = lowerBound(this.#starts, key);
    return this.#starts[at] === key ? at : at - 1;
  }
}
