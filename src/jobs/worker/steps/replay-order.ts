import type { JournalEntry } from "../../store/journal-entry.ts";
import type { Call } from "./call.ts";

/** How long a replay waits for a call that the handler has not made, on top of the time that it once took. */
const patienceMs = { usual: 1_000, forConcurrent: 10_000 };

/**
 * Decides which outcome the handler gets next (rule: one-order).
 *
 * After each outcome, the journal says which calls the handler once made before it got the next. If one
 * is missing, either the handler is still busy with other work, or a deploy has removed the call.
 * Outcomes that could overtake it therefore wait, but only for a while.
 */
export class ReplayOrder {
  /** The `order` of the last outcome that the handler has got. */
  last = 0;
  /** The calls that the handler should have made by now, by key. */
  readonly missing = new Map<string, JournalEntry>();
  /** The calls that have an order but are not delivered, sorted by it. */
  readonly queue: Call[] = [];
  /** The stored calls that the handler has not made, by their `after`. */
  readonly #expected = new Map<number, Map<string, JournalEntry>>();
  readonly #orders = new Set<number | undefined>();
  readonly #isStrict: boolean;
  readonly #patienceMsMax: number;

  /** With `isStrict`, no call may overtake a missing one. `timeoutMs` is that of the job. */
  constructor(
    entries: ReadonlyMap<string, JournalEntry>,
    { isStrict, timeoutMs }: { isStrict: boolean; timeoutMs: number | undefined },
  ) {
    this.#isStrict = isStrict;
    this.#patienceMsMax = (timeoutMs ?? Number.POSITIVE_INFINITY) / 4;
    for (const { order } of entries.values()) this.#orders.add(order);
    for (const [key, entry] of entries) {
      if (entry.after === undefined || entry.within) continue;
      const after = this.#dueAfter(entry);
      this.#expected.set(after, (this.#expected.get(after) ?? new Map()).set(key, entry));
    }
    this.#expectCalls();
  }

  onMade({ key, entry }: Call): void {
    this.missing.delete(key);
    this.#expected.get(this.#dueAfter(entry))?.delete(key);
  }

  add(call: Call): void {
    let at = this.queue.length;
    while (at > 0 && this.queue[at - 1]!.entry.order! > call.entry.order!) at -= 1;
    this.queue.splice(at, 0, call);
  }

  remove(call: Call): void {
    const at = this.queue.indexOf(call);
    if (at >= 0) this.queue.splice(at, 1);
  }

  /** Returns the call whose outcome is next, unless that outcome is still being stored. */
  next(): Call | undefined {
    const { queue, missing } = this;
    const call = missing.size === 0 ? queue[0] : queue.find((one) => this.patienceFor(one) === 0);
    if (call?.outcome === undefined) return undefined;
    if (call.entry.isInserted || call.entry.within) return call;
    // Delivering it would end the wait for the missing calls, so the outcomes ahead of it need not wait either.
    return queue[0]!.outcome === undefined ? undefined : queue[0];
  }

  onDelivered({ entry }: Call): void {
    this.last = entry.order!;
    if (!entry.isInserted && this.missing.size > 0) this.missing.clear();
    this.#expectCalls();
  }

  /** Returns how many milliseconds `call` should wait for the missing calls. */
  patienceFor(call: Call): number {
    if (this.missing.size === 0 || call.entry.isInserted || call.entry.within) return 0;
    let longestMs = 0;
    for (const other of this.#lackingBefore(call)) {
      const isLate = other.lagMs !== undefined;
      const isConcurrent = wereOpenTogether(call, other);
      // If both followed other work, that work may end in another order this time.
      if (!isConcurrent && !this.#isStrict && !(isLate && call.entry.lagMs !== undefined)) continue;
      const extraMs = isConcurrent && isLate ? patienceMs.forConcurrent : patienceMs.usual;
      const ms = 2 * (other.lagMs ?? 0) + Math.min(extraMs, this.#patienceMsMax);
      longestMs = Math.max(longestMs, ms);
    }
    return longestMs;
  }

  /** If a deploy has removed a missing call, the calls that once followed it may be next. */
  *#lackingBefore({ isKnown, entry }: Call): Generator<JournalEntry> {
    yield* this.missing.values();
    if (!isKnown) return;
    const [first] = this.missing.values();
    const from = Math.max(first!.after! + 1, entry.after!);
    for (const [after, calls] of this.#expected)
      if (after >= from && after < (entry.order ?? Number.POSITIVE_INFINITY)) yield* calls.values();
  }

  /** A call of another branch may have followed a failure by chance, and that may have been cleared since. */
  #dueAfter({ after = 0, isConcurrent, lagMs }: JournalEntry): number {
    let order = after;
    if (isConcurrent && lagMs !== undefined)
      while (order > 0 && !this.#orders.has(order)) order -= 1;
    return order;
  }

  #expectCalls(): void {
    const calls = this.#expected.get(this.last);
    if (calls !== undefined) for (const [key, entry] of calls) this.missing.set(key, entry);
  }
}

/** Whether the two calls were open at the same time. */
function wereOpenTogether({ isKnown, entry }: Call, missing: JournalEntry): boolean {
  return isKnown && missing.isConcurrent === true && entry.after! <= missing.after!;
}
