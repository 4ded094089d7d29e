import { atMost } from "../core/exchanges.ts";
import { newOrder } from "../core/sortable.ts";
import { readRateUse } from "../store/group-rate.ts";
import type { Rate } from "../store/queue-config.ts";
import { RELATIVE_KEYS } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { Claim } from "./claims.ts";
import { type Permit, StartWindow } from "./start-window.ts";
import type { SharedWrites } from "./steps/shared-writes.ts";

/** A job that holds a slot checks at least this often, since the limit may be raised. */
const retryMsMax = 60_000;

/**
 * Gets each claimed job a permit of its group's rate limit (rule: group-admission). A group admits a job only
 * while it has a permit left. This check is still needed for later attempts, which are not admitted again.
 */
export class GroupPermits {
  readonly #store: QueueStore;
  readonly #writes: SharedWrites;
  readonly #window = new StartWindow();

  constructor(store: QueueStore, writes: SharedWrites) {
    this.#store = store;
    this.#writes = writes;
  }

  /** Resolves to a permit, or to the time at which to try again. `revision` orders the permits. */
  async take({ job, membership }: Claim, rate: Rate, revision: number): Promise<Permit | number> {
    const store = this.#store;
    const group = job.record.group!;
    const first = this.#newPermit(group, rate, revision);
    const change = {
      conditions: [atMost(RELATIVE_KEYS.groupPermits(group), rate.max - 1)],
      writes: [{ ...first.write, key: store.keys.relative(first.write.key) }],
      hasRevision: false,
    };
    if (await this.#writes.apply(membership, change, "step")) return first.granted();
    const result = await store.move(async ({ draft }) => {
      const { retryAt } = await readRateUse(store, group, rate);
      if (retryAt !== undefined) return Math.min(retryAt, store.now() + retryMsMax);
      const next = this.#newPermit(group, rate, revision);
      draft.require({ key: { prefix: store.keys.groupPermits(group) }, count: { less: rate.max } });
      draft.put(next.write.key, next.write.value, next.write.ttlMs);
      return next;
    }, membership.lease.lost);
    return typeof result === "number" ? result : result.granted();
  }

  #newPermit(group: string, { perMs }: Rate, revision: number) {
    const { keys, clock } = this.#store;
    const order = newOrder(clock, revision);
    const permits = this.#window.permits(keys.groupPermits(group), order, perMs, clock.nowMs());
    const [permit, { ttlMs }] = [permits.at(0, 0), permits];
    const granted = (): Permit => {
      permits.onClaimed(clock.nowMs());
      return permit;
    };
    return { write: { key: permit.key, value: String(this.#store.now() + ttlMs), ttlMs }, granted };
  }
}
