export type TroubleKind =
  /** A process's main thread is busy. */
  | "block"
  /** All threads of a process stand still. */
  | "suspension"
  /** A process's disk fails, or it is out of file descriptors. */
  | "damage"
  /** No running process may become the host. */
  | "vacancy";

export interface Trouble {
  readonly kind: TroubleKind;
  /** The process that has the trouble, if there is one. */
  readonly pid: number | undefined;
  readonly fromMs: number;
  toMs: number;
}

/** A shorter trouble excuses no timeout and no lost lease. */
const harmlessMs = 1_000;
/** A process that blocks for longer can lose the session of its writes. */
const ownBlockMsMax = 15_000;

/** The troubles of a run. They decide which failures and delays the rules excuse. */
export class Troubles {
  readonly #all: Trouble[] = [];

  /** The time at which the last trouble ends. */
  get endMs(): number {
    return Math.max(0, ...this.#all.map(({ toMs }) => toMs));
  }

  add(kind: TroubleKind, pid: number | undefined, fromMs: number, toMs: number): Trouble {
    const trouble = { kind, pid, fromMs, toMs };
    // A process cannot recover from damage while it is blocked or suspended.
    if (kind === "block" || kind === "suspension")
      for (const one of this.#all)
        if (one.kind === "damage" && one.pid === pid && fromMs <= one.toMs)
          one.toMs += toMs - fromMs;
    this.#all.push(trouble);
    return trouble;
  }

  /** Returns how much of a period was free of all troubles. */
  calmMs(fromMs: number, toMs: number): number {
    return toMs - fromMs - this.#troubledMs(fromMs, toMs, () => true);
  }

  /** Whether a call of a process may fail. A host that is merely blocked only makes it wait. */
  excuseCall(pid: number, fromMs: number, toMs: number): boolean {
    if (this.#troubledMs(fromMs, toMs, (one) => one.pid === pid) >= ownBlockMsMax) return true;
    // Calls share a request for a lease, so one that has just begun fails with the others.
    const isOngoing = this.#all.some((one) => one.kind === "suspension" && one.toMs >= toMs);
    const sinceMs = isOngoing ? Math.min(fromMs, toMs - 2 * harmlessMs) : fromMs;
    return this.#excuse(sinceMs, toMs, ({ kind }) => kind !== "block");
  }

  /** Whether a process may lose a lock or a job. The block or suspension of another is no excuse. */
  excuseLoss(pid: number, fromMs: number, toMs: number): boolean {
    return this.#excuse(fromMs, toMs, (one) => one.kind === "vacancy" || one.pid === pid);
  }

  #excuse(fromMs: number, toMs: number, counts: (trouble: Trouble) => boolean): boolean {
    const isDamage = (one: Trouble) =>
      one.kind === "damage" && one.fromMs <= toMs && fromMs <= one.toMs;
    if (this.#all.some(isDamage)) return true;
    return this.#troubledMs(fromMs, toMs, counts) >= harmlessMs;
  }

  #troubledMs(fromMs: number, toMs: number, counts: (trouble: Trouble) => boolean): number {
    let [totalMs, countedUntilMs] = [0, fromMs];
    // The troubles were added in the order of their beginnings.
    for (const trouble of this.#all) {
      const endMs = Math.min(trouble.toMs, toMs);
      if (!counts(trouble) || endMs <= countedUntilMs) continue;
      totalMs += Math.max(0, endMs - Math.max(trouble.fromMs, countedUntilMs));
      countedUntilMs = endMs;
    }
    return totalMs;
  }
}
