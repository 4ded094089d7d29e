import type { Machine } from "./system/machine.ts";
import type { SimulatedProcess } from "./system/process.ts";

export type TroubleKind =
  /** A process's main thread is busy. */
  | "block"
  /** All threads of a process stand still. */
  | "suspension"
  /** A process's disk fails, or it is out of file descriptors. */
  | "damage"
  /** No running process may become the host. */
  | "vacancy"
  /** A machine cannot reach a leader, although the other two can. */
  | "isolation"
  /** Two members are out of order, or have just been. */
  | "outage"
  /** A member has just failed, so the others may be electing a leader. */
  | "failover";

export interface Trouble {
  readonly kind: TroubleKind;
  /** Who has the trouble, unless the whole cluster does. */
  readonly owner: SimulatedProcess | Machine | undefined;
  readonly fromMs: number;
  toMs: number;
}

/** A shorter trouble excuses no timeout and no lost lease. */
const harmlessMs = 1_000;
/** A process that blocks for longer can lose the session of its writes. */
const ownBlockMsMax = 15_000;
/** A call or a lease must outlast one failover, but not several in a row. */
export const FAILOVER_MS = 2_500;

/** The troubles of a run. They decide which failures and delays the rules excuse. */
export class Troubles {
  readonly #all: Trouble[] = [];

  get all(): readonly Trouble[] {
    return this.#all;
  }

  /** The time at which the last trouble ends. */
  get endMs(): number {
    return Math.max(0, ...this.#all.map(({ toMs }) => toMs));
  }

  add(kind: TroubleKind, owner: Trouble["owner"], fromMs: number, toMs: number): Trouble {
    const trouble = { kind, owner, fromMs, toMs };
    // A process cannot recover from damage while it is blocked or suspended.
    if (kind === "block" || kind === "suspension")
      for (const one of this.#all)
        if (one.kind === "damage" && one.owner === owner && fromMs <= one.toMs)
          one.toMs += toMs - fromMs;
    if (kind === "damage") trouble.toMs += Math.max(0, this.#stalledUntilMs(owner) - fromMs);
    this.#all.push(trouble);
    return trouble;
  }

  /** Whether `owner` has a trouble of this kind at `atMs`. */
  has(owner: Trouble["owner"], kind: TroubleKind, atMs: number): boolean {
    return this.#all.some((one) => one.owner === owner && one.kind === kind && one.toMs > atMs);
  }

  /** Returns how much of a period was free of all troubles. */
  calmMs(fromMs: number, toMs: number): number {
    return toMs - fromMs - this.#troubledMs(fromMs, toMs, () => true);
  }

  /** Whether a call of a process may fail. A host that is merely blocked only makes it wait. */
  excuseCall(process: SimulatedProcess, fromMs: number, toMs: number): boolean {
    if (this.#troubledMs(fromMs, toMs, (one) => one.owner === process) >= ownBlockMsMax)
      return true;
    // Calls share a request for a lease, so one that has just begun fails with the others.
    const isOngoing = this.#all.some(
      (one) => /suspension|isolation|outage/.test(one.kind) && one.toMs >= toMs,
    );
    const sinceMs = isOngoing ? Math.min(fromMs, toMs - 2 * harmlessMs) : fromMs;
    return this.#excuse(process, sinceMs, toMs, ({ kind }) => kind !== "block");
  }

  /** Whether a process may lose a lock or a job. The block or suspension of another is no excuse. */
  excuseLoss(process: SimulatedProcess, fromMs: number, toMs: number): boolean {
    const isPersonal = ({ kind }: Trouble) => kind === "block" || kind === "suspension";
    return this.#excuse(process, fromMs, toMs, (one) => !isPersonal(one) || one.owner === process);
  }

  #stalledUntilMs(owner: Trouble["owner"]): number {
    const stalls = this.#all.filter(
      (one) => one.owner === owner && /block|suspension/.test(one.kind),
    );
    return Math.max(0, ...stalls.map(({ toMs }) => toMs));
  }

  /** The troubles of another machine excuse nothing. */
  #excuse(
    { machine }: SimulatedProcess,
    fromMs: number,
    toMs: number,
    counts: (trouble: Trouble) => boolean,
  ): boolean {
    const isNear = ({ owner = machine }: Trouble) =>
      ("machine" in owner ? owner.machine : owner) === machine;
    const isDamage = (one: Trouble) =>
      one.kind === "damage" && isNear(one) && one.fromMs <= toMs && fromMs <= one.toMs;
    if (this.#all.some(isDamage)) return true;
    const isFailover = ({ kind }: Trouble) => kind === "failover";
    const isReason = (one: Trouble) => isNear(one) && counts(one) && !isFailover(one);
    if (this.#troubledMs(fromMs, toMs, isReason) >= harmlessMs) return true;
    const stalledMs = this.#troubledMs(fromMs, toMs, (one) => isFailover(one) || isReason(one));
    return stalledMs >= FAILOVER_MS + harmlessMs;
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
