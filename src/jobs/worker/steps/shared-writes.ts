import { exchange } from "../../../client/api/kv/exchange.ts";
import type { ExchangeChange } from "../../../wire/codec/exchange.ts";
import type { ExchangeSupport } from "../../core/exchanges.ts";
import type { Membership } from "../../core/presence.ts";
import type { QueueStore } from "../../store/queue-store.ts";

/** Output has batches of its own, so that no step waits for a large one. */
export type WriteKind = "step" | "output";

interface Batch {
  readonly membership: Membership;
  readonly changes: ExchangeChange<string>[];
  readonly applied: Promise<readonly boolean[]>;
  writes: number;
  chars: number;
}

/**
 * The keys and data in one exchange. A change that does not fit begins another. An older store
 * refuses a command with over 1,024 fields, and a change with one key has seven.
 */
const batchMax = {
  step: { writes: 16, chars: 16_384 },
  output: { writes: 128, chars: 131_072 },
};

/** Lets the small writes that a worker's attempts make at the same moment share an exchange. */
export class SharedWrites {
  readonly #store: QueueStore;
  readonly #support: ExchangeSupport;
  readonly #open: Record<WriteKind, Batch | undefined> = { step: undefined, output: undefined };

  constructor(store: QueueStore, support: ExchangeSupport) {
    this.#store = store;
    this.#support = support;
  }

  /** Resolves to false if the change had no effect, and a transaction must make it or find out why not. */
  async apply(
    membership: Membership,
    change: ExchangeChange<string>,
    kind: WriteKind,
  ): Promise<boolean> {
    if (!this.#support.isAvailable) return false;
    let chars = 0;
    for (const { value } of change.writes) chars += value?.length ?? 0;
    let batch = this.#open[kind];
    if (
      batch?.membership !== membership ||
      batch.writes + change.writes.length > batchMax[kind].writes ||
      batch.chars + chars > batchMax[kind].chars
    )
      batch = this.#openBatch(membership, kind);
    const at = batch.changes.push(change) - 1;
    batch.writes += change.writes.length;
    batch.chars += chars;
    return (await batch.applied)[at] === true;
  }

  #openBatch(membership: Membership, kind: WriteKind): Batch {
    const changes: ExchangeChange<string>[] = [];
    // Steps that were answered together reach their next write within the same microtask round.
    // So do the writers that `OutputTicker` flushes.
    const applied = Promise.resolve().then(() => {
      if (this.#open[kind]?.changes === changes) this.#open[kind] = undefined;
      return this.#send(membership, changes);
    });
    const batch = { membership, changes, applied, writes: 0, chars: 0 };
    this.#open[kind] = batch;
    return batch;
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
