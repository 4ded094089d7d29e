import { EngineError } from "../../../base/errors.ts";
import type { LogId, LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { type Entry, entryBytes } from "../../../raft/entry.ts";
import type {
  LogStore,
  LogStoreListener,
  LogWrite,
  RecoveredLog,
} from "../../../raft/ports/log-store.ts";
import { PendingWrites } from "../log/pending-writes.ts";
import {
  applyWrite,
  lastOf,
  type MemoryLogContent,
  purgeContent,
  purgePointOf,
  termRunsOf,
} from "./memory-log-content.ts";

/** The log of a `MemoryStorage`. Persists queued writes together in a later event-loop task. */
export class MemoryLogStore implements LogStore {
  readonly recovered: RecoveredLog;
  readonly #clock: Clock;
  readonly #content: MemoryLogContent;
  readonly #pending: PendingWrites;
  #listener: LogStoreListener | undefined;
  #state: "open" | "closing" | "closed" = "open";
  #isScheduled = false;

  constructor(clock: Clock, content: MemoryLogContent) {
    this.#clock = clock;
    this.#content = content;
    const last = lastOf(content);
    const { hardState, base } = content;
    const known = Math.min(content.commitIndex, last.index);
    const commitIndex = Math.max(base.index, known) as LogIndex;
    this.recovered = { hardState, base, last, commitIndex, termRuns: termRunsOf(content) };
    this.#pending = new PendingWrites(last.index);
  }

  get bytes(): number {
    return this.#content.entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  }

  start(listener: LogStoreListener): void {
    invariant(this.#listener === undefined, "the log store was already started");
    this.#listener = listener;
  }

  write(write: LogWrite): void {
    invariant(this.#listener !== undefined, "write before start");
    if (this.#state !== "open") throw new EngineError("CLOSED", "the log is closed");
    this.#pending.push(write);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.defer(() => this.#persist());
  }

  async read(from: LogIndex, to: LogIndex, bytesMax: number): Promise<readonly Entry[]> {
    const { resetTo } = this.#pending;
    const first = (resetTo ?? this.#content.base).index + 1;
    const end = this.#pending.last + 1;
    if (from < first || from >= to || to > end) {
      throw new EngineError(
        "INVALID_REQUEST",
        `requested log entries [${from}, ${to}), but only [${first}, ${end}) are retained`,
      );
    }
    const durableTo = Math.min(to, this.#pending.firstIndex());
    const restFrom = Math.max(from, durableTo) as LogIndex;
    const durable = this.#content.entries.slice(from - first, Math.max(from, durableTo) - first);
    const rest = restFrom < to ? this.#pending.entries(restFrom, to, bytesMax) : [];
    return within(durable.concat(rest), bytesMax);
  }

  purgePoint(upTo: LogIndex, tailBytes: number): LogId | undefined {
    return purgePointOf(this.#content, upTo, tailBytes);
  }

  async purge(upTo: LogId): Promise<void> {
    purgeContent(this.#content, upTo.index);
  }

  close(): Promise<void> {
    if (this.#state === "open") this.#state = "closing";
    // This runs after any pending writes have been persisted.
    return new Promise((resolve) => {
      this.#clock.defer(() => {
        this.#state = "closed";
        resolve();
      });
    });
  }

  /** Drops unpersisted writes without notifying the listener. */
  crash(): void {
    this.#state = "closed";
    this.#pending.shift(this.#pending.length);
  }

  #persist(): void {
    this.#isScheduled = false;
    const count = this.#pending.length;
    if (this.#state === "closed" || count === 0) return;
    for (let i = 0; i < count; i++) applyWrite(this.#content, this.#pending.at(i));
    const { batch } = this.#pending.at(count - 1);
    this.#pending.shift(count);
    this.#listener?.persisted(batch);
  }
}

/** Returns the leading entries that fit in `bytesMax` bytes, but always at least one. */
function within(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  let bytes = 0;
  let count = 0;
  for (const entry of entries) {
    bytes += entryBytes(entry);
    if (bytes > bytesMax) break;
    count++;
  }
  return entries.slice(0, Math.max(1, count));
}
