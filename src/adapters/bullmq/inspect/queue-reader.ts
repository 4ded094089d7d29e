import type { Clock } from "../../../base/ports/clock.ts";
import { textOf } from "../../../base/text.ts";
import type { CallOptions } from "../../../client/api/client-types.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import type { KeySelection } from "../../../client/api/key-selection.ts";
import { AbstractKvClient } from "../../../client/api/kv/abstract-kv-client.ts";
import type { KeyRange, RangeOptions } from "../../../client/api/kv/range.ts";
import { programDateMsOf } from "../../../coordination/internal/test-date.ts";
import type { InspectedState } from "../../../jobs/inspect/queue-inspector.ts";
import type { QueueKeys } from "../queue-keys.ts";

/** A job can take 2 MiB, and its index key does not say how much, so only a few are read at once. */
export const JOBS_PER_READ = 8;
/** A page ends after this much data. */
export const PAGE_BYTES_MAX = 2 * 1024 * 1024;

/** Linearizable reads of one queue. Unlike a `Batcher`, it never sends a transaction. */
export class QueueReader {
  readonly client: EngineClient;
  readonly queue: QueueKeys;
  readonly clock: Clock;
  readonly #options: RangeOptions;

  constructor(client: EngineClient, queue: QueueKeys, bounds?: CallOptions) {
    this.client = client;
    this.queue = queue;
    this.clock = AbstractKvClient.clockOf(client);
    this.#options = { ...bounds, consistency: "linearizable" };
  }

  /** The time by which BullMQ decides that a job is due. */
  now(): number {
    return programDateMsOf(this.clock);
  }

  /** The prefix of the index of a state. */
  index(state: InspectedState): string {
    return this.queue.index[state === "waiting" ? "ready" : state];
  }

  range(keys: KeySelection, options?: RangeOptions): Promise<KeyRange> {
    return this.client.range(keys, { ...options, ...this.#options });
  }

  async count(prefix: string, options?: RangeOptions): Promise<number> {
    return (await this.range({ prefix }, { ...options, countOnly: true })).count;
  }

  /** Returns the first or last key of a selection. */
  async edge(keys: KeySelection, order: "ascending" | "descending"): Promise<string | undefined> {
    const [entry] = (await this.range(keys, { limit: 1, keysOnly: true, order })).entries;
    return entry && textOf(entry.key);
  }

  /** Reads keys at one revision. */
  values(keys: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    return this.client.getMulti(keys, this.#options);
  }

  async texts(keys: readonly string[]): Promise<(string | undefined)[]> {
    const values = await this.values(keys);
    return values.map((value) => value && textOf(value));
  }
}
