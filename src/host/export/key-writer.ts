import { isEngineError } from "../../base/errors.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import { bytesOf, markSteps, outdatedTimeSteps, type Write } from "./queue-imports.ts";
import { refusalOf } from "./read-lines.ts";

/** A batch is small enough not to hold up the store's other writers. */
const batchKeysMax = 1_000;
const batchBytesMax = 512 * 1024;

interface Setup {
  readonly client: EngineClient;
  readonly name: string;
  readonly keepExisting: boolean;
  readonly bounds: CallOptions;
}

/** Writes keys in transactions, one at a time, so that a failure leaves no gap behind it. */
export class KeyWriter {
  written = 0;
  kept = 0;
  /** Whether the store has changed, or may still change. */
  mayHaveWritten = false;
  /** The first line of the batch that is not yet known to be written. */
  nextLine = 1;
  readonly #setup: Setup;
  readonly #batch = new Map<string, Write>();
  #bytes = 0;

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  async add(write: Write): Promise<void> {
    const bytes = write.key.length + write.value.length;
    const isFull = this.#batch.size === batchKeysMax || this.#bytes + bytes > batchBytesMax;
    // A transaction cannot put a key twice.
    if (isFull || this.#batch.has(write.key)) await this.flush();
    this.#batch.set(write.key, write);
    this.#bytes += bytes;
  }

  async flush(): Promise<void> {
    const writes = [...this.#batch.values()];
    if (writes.length === 0) return;
    this.#batch.clear();
    this.#bytes = 0;
    for (const round of roundsOf(writes)) await this.#write(round);
    this.nextLine = writes.at(-1)!.number + 1;
  }

  /** Halves a refused transaction until it fits the store's limits, or one line is to blame. */
  async #write(writes: readonly Write[]): Promise<void> {
    try {
      await this.#commit(writes);
    } catch (error) {
      if (!isEngineError(error) || error.outcome === "unknown") {
        this.mayHaveWritten = true;
        throw error;
      }
      if (error.code !== "INVALID_REQUEST") throw error;
      if (writes.length === 1)
        throw refusalOf(this.#setup.name, writes[0]!.number, `was refused: ${error.message}`);
      const half = writes.length >> 1;
      await this.#write(writes.slice(0, half));
      await this.#write(writes.slice(half));
    }
  }

  async #commit(writes: readonly Write[]): Promise<void> {
    const { client, keepExisting, bounds } = this.#setup;
    const steps = writes.flatMap((write): TxnStep[] => {
      const { key: text, value, expiresAt, ttlMs, replaces, companions = [] } = write;
      const key = bytesOf(text);
      const put: TxnStep = {
        kind: "put",
        key,
        value,
        ...(expiresAt && { expiresAt }),
        ...(ttlMs && { ttlMs }),
      };
      if (!keepExisting || replaces) return [put, ...companions];
      return [{ kind: "txn", ...txnParts([{ key, exists: false }], [put, ...companions]) }];
    });
    const outdated = await outdatedTimeSteps(this.#setup, writes);
    const { results } = await client
      .txn()
      .of(txnParts([], [...outdated, ...steps, ...markSteps(writes)]))
      .commit(bounds);
    const kept = results.filter((result) => result.kind === "txn" && !result.succeeded).length;
    this.kept += kept;
    this.written += writes.length - kept;
    this.mayHaveWritten ||= kept < results.length;
  }
}

/**
 * Splits a batch into transactions, so that the keys of each journal get revisions in their old order.
 * Journals share transactions, and all other keys go in the last.
 */
function roundsOf(writes: readonly Write[]): Write[][] {
  const rounds: Write[][] = [[]];
  const others: Write[] = [];
  let [round, last]: [number, Write | undefined] = [0, undefined];
  for (const write of writes) {
    if (write.part?.journal === undefined) {
      others.push(write);
      continue;
    }
    if (write.part.journal !== last?.part?.journal) round = 0;
    else if (write.modRevision !== last.modRevision) round += 1;
    last = write;
    rounds[round] ??= [];
    rounds[round]!.push(write);
  }
  rounds.at(-1)!.push(...others);
  return rounds;
}
