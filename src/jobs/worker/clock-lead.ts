import { leadOverMajority } from "../../client/api/member-clocks.ts";
import { scopeOf } from "../../coordination/recipe-ports.ts";
import type { QueueStore } from "../store/queue-store.ts";

/** The clocks are compared again once the date has jumped this far. */
const jumpMsMax = 10_000;
/** A clock that is ahead is compared this often, since it may be the others that get corrected. */
const recheckMs = 60_000;

/** Knows how far this process's clock is ahead of those of its cluster (rule: majority-clock). */
export class ClockLead {
  readonly #store: QueueStore;
  #last: { readonly atMs: number; readonly date: number; readonly leadMs: number } | undefined;

  constructor(store: QueueStore) {
    this.#store = store;
  }

  /** The lead as it was last measured. */
  get knownMs(): number {
    return this.#last?.leadMs ?? 0;
  }

  /** Resolves to this clock's time, unless most members agree that it is far ahead. */
  async now(): Promise<number> {
    const leadMs = await this.#leadMs();
    return this.#store.now() - leadMs;
  }

  async #leadMs(): Promise<number> {
    const { client, clock } = this.#store;
    const scope = scopeOf(client);
    if (scope?.memberClocks === undefined || scope.clusterState?.() === "alone") return 0;
    const [atMs, date, last] = [clock.nowMs(), this.#store.now(), this.#last];
    if (last !== undefined) {
      const ageMs = atMs - last.atMs;
      const hasJumped = Math.abs(date - last.date - ageMs) > jumpMsMax;
      if (!hasJumped && (last.leadMs === 0 || ageMs < recheckMs)) return last.leadMs;
    }
    // `date` is older than the members' readings, so a slow response cannot make it seem ahead.
    const leadMs = Math.floor(leadOverMajority(date, await scope.memberClocks()));
    this.#last = { atMs, date, leadMs };
    return leadMs;
  }
}
