import type { BatchId, LogIndex, NodeId, Term } from "../../../base/ids.ts";
import type { HardState } from "../../../raft/effects.ts";
import type { Entry, Payload } from "../../../raft/entry.ts";
import type { LogStore, LogWrite } from "../../../raft/ports/log-store.ts";
import type {
  NodeIdentity,
  OpenedStorage,
  OpenStorageOptions,
} from "../../../raft/ports/storage-engine.ts";

/** A log write without its batch number. */
export type SessionWrite = Partial<Omit<LogWrite, "batch">>;

/**
 * Wraps an open log store for tests. It numbers the writes and records everything that the store
 * reports.
 */
export class LogSession {
  readonly opened: OpenedStorage;
  /** Every batch number reported as persisted, in order. */
  readonly persisted: number[] = [];
  readonly failures: Error[] = [];
  readonly room: boolean[] = [];
  #batch = 0;
  #waiters: { readonly batch: number; resolve(): void; reject(error: Error): void }[] = [];

  constructor(opened: OpenedStorage) {
    this.opened = opened;
    opened.log.start({
      persisted: (batch) => this.#onPersisted(batch),
      failed: (error) => this.#onFailed(error),
      room: (available) => this.room.push(available),
    });
  }

  get log(): LogStore {
    return this.opened.log;
  }

  get persistedTo(): number {
    return this.persisted.at(-1) ?? 0;
  }

  /** Queues one write and returns its batch number. */
  write(write: SessionWrite): BatchId {
    const batch = ++this.#batch as BatchId;
    const { hardState, reset, entries = [], commitIndex = 0 as LogIndex } = write;
    this.log.write({ batch, hardState, reset, entries, commitIndex });
    return batch;
  }

  /** Resolves when `batch` is durable, or rejects if the store fails first. */
  until(batch: number): Promise<void> {
    if (this.persistedTo >= batch) return Promise.resolve();
    if (this.failures[0] !== undefined) return Promise.reject(this.failures[0]);
    return new Promise((resolve, reject) => {
      this.#waiters.push({ batch, resolve, reject });
    });
  }

  /** Writes and waits until the write is durable. */
  async persist(write: SessionWrite): Promise<void> {
    await this.until(this.write(write));
  }

  /**
   * Creates a snapshot at this position, if the storage supports snapshots, so that the log can be
   * purged.
   */
  async cover(index: number, term: number): Promise<void> {
    const lastIncluded = { index: index as LogIndex, term: term as Term };
    const writer = await this.opened.snapshots?.create(lastIncluded);
    await writer?.write(new TextEncoder().encode(`state at ${index}`));
    await writer?.commit();
  }

  /** Reads all recovered entries starting at `from`. */
  async readAll(from = 1): Promise<readonly Entry[]> {
    const { base, last } = this.log.recovered;
    const found: Entry[] = [];
    let next = Math.max(from, base.index + 1);
    while (next <= last.index) {
      const piece = await this.log.read(next as LogIndex, (last.index + 1) as LogIndex, 1 << 20);
      found.push(...piece);
      next += piece.length;
    }
    return found;
  }

  #onPersisted(batch: BatchId): void {
    this.persisted.push(batch);
    const done = this.#waiters.filter((waiter) => waiter.batch <= batch);
    this.#waiters = this.#waiters.filter((waiter) => waiter.batch > batch);
    for (const waiter of done) waiter.resolve();
  }

  #onFailed(error: Error): void {
    this.failures.push(error);
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(error);
  }
}

/** Returns a command entry whose command is `text`. */
export function commandEntry(index: number, term: number, text = `${term}:${index}`): Entry {
  return entryOf(index, term, { kind: "command", command: new TextEncoder().encode(text) });
}

export function entryOf(index: number, term: number, payload: Payload): Entry {
  return { index: index as LogIndex, term: term as Term, payload };
}

/** Formats an entry as a string for bulk comparisons, because Vitest is slow on byte arrays. */
export function entryText({ index, term, payload }: Entry): string {
  const command = payload.kind === "command" ? payload.command : new Uint8Array(0);
  return `${term}:${index}:${payload.kind}:${new TextDecoder().decode(command)}`;
}

/** Returns command entries `[from, to)` of one term. */
export function commandEntries(from: number, to: number, term = 1, text?: string): Entry[] {
  return Array.from({ length: to - from }, (_, i) => commandEntry(from + i, term, text));
}

export function hardStateOf(term: number, votedFor?: number): HardState {
  return {
    term: term as Term,
    votedFor: votedFor as NodeId | undefined,
    minElectionTimeoutMs: 1000.5,
  };
}

/** Returns options for opening the storage of a single-node cluster. */
export function openOptions(reports: Partial<OpenStorageOptions> = {}): OpenStorageOptions {
  return { createIdentity: () => testIdentity, ...reports };
}

export const testIdentity: NodeIdentity = {
  nodeId: 1 as NodeId,
  clusterId: "0123456789abcdef0123456789abcdef",
  instanceId: "fedcba9876543210fedcba9876543210",
  bootstrap: {
    logId: { term: 0 as Term, index: 0 as LogIndex },
    members: [{ id: 1 as NodeId, address: "127.0.0.1:9081", status: "active" }],
    outgoingVoters: undefined,
  },
  joinedAt: 0 as LogIndex,
};
