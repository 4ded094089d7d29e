import { type ExchangeChange, exchange } from "@d-engine/client/internal";
import type { ExchangeSupport } from "../../core/exchanges.js";
import type { Membership } from "../../core/presence.js";
import type { QueueStore } from "../../store/queue-store.js";

interface Batch {
  readonly membership: Membership;
  readonly changes: ExchangeChange<string>[];
  readonly applied: Promise<readonly boolean[]>;
  chars: number;
}

/** A batch takes no more changes once it has this many, or this much data. */
const batchMax = { changes: 16, chars: 16_384 };

/** Lets the small writes that a worker's attempts make at the same moment share an exchange. */
export class SharedWrites {
  readonly #store: QueueStore;
  readonly #support: ExchangeSupport;
  #open: Batch | undefined;

  constructor(store: QueueStore, support: ExchangeSupport) {
    this.#store = store;
    this.#support = support;
  }

  /** Resolves to false if the change had no effect, and a transaction must make it or find out why not. */
  async apply(membership: Membership, change: ExchangeChange<string>): Promise<boolean> {
    if (!this.#support.isAvailable) return false;
    const chars = change.writes[0]!.value?.length ?? 0;
    if (change.writes.length > 1 || chars > batchMax.chars)
      return (await this.#send(membership, [change]))[0] === true;
    const batch = this.#open?.membership === membership ? this.#open : this.#newBatch(membership);
    const count = batch.changes.push(change);
    batch.chars += chars;
    this.#open = count < batchMax.changes && batch.chars < batchMax.chars ? batch : undefined;
    return (await batch.applied)[count - 1] === true;
  }

  #newBatch(membership: Membership): Batch {
    const changes: ExchangeChange<string>[] = [];
    // Steps that were answered together reach their next write within the same microtask round.
    const applied = Promise.resolve().then(() => {
      if (this.#open?.changes === changes) this.#open = undefined;
      return this.#send(membership, changes);
    });
    return { membership, changes, applied, chars: 0 };
  }

  async #send(
    { lease }: Membership,
    changes: ExchangeChange<string>[],
  ): Promise<readonly boolean[]> {
    const { keys, session } = this.#store;
    const command = {
      kind: "exchange",
      waitMs: 0,
      prefix: keys.prefix,
      conditions: [],
      changes,
      trims: [],
      take: undefined,
    } as const;
    const options = { signal: lease.lostCheaply };
    try {
      return (await session.use((one) => exchange(one, command, options))).detail.applied;
    } catch (error) {
      if (this.#support.refused(error)) return [];
      throw error;
    }
  }
}
