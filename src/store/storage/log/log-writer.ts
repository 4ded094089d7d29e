import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import type { LogStoreListener, LogWrite } from "../../../raft/ports/log-store.ts";
import { SECTOR_BYTES } from "../format/log-format.ts";
import type { BatchAppender } from "./batch-appender.ts";
import type { BatchQueue, FilledBatch } from "./batch-queue.ts";
import type { LogContext } from "./log-context.ts";
import type { SegmentPool } from "./segment-pool.ts";

interface WriterParts {
  readonly context: LogContext;
  readonly queue: BatchQueue;
  readonly appender: BatchAppender;
  readonly pool: SegmentPool;
}

/**
 * How long the log must be idle before a commit index gets a write of its own. A follower learns of
 * most commits after its seal, and should not pay a third write for each entry of a slow writer.
 */
const lateCommitMs = 500;

/**
 * Drives the log's writes. At most one write is in flight, and everything queued in the meantime
 * goes into the next one (group commit; rule: one-write-per-batch).
 *
 * The first failure is final: the listener is notified once, and nothing is written or acknowledged
 * afterward. Retrying is unsafe, because the page cache drops data that it failed to write, so a
 * second sync can succeed without the bytes being on disk.
 */
export class LogWriter {
  readonly #parts: WriterParts;
  #listener: LogStoreListener | undefined;
  #state: "open" | "closing" | "failed" = "open";
  #failure: Error | undefined;
  #isRunning = false;
  /** Resolves when the latest write loop ends. */
  #run: Promise<void> = Promise.resolve();
  #sealTimer: Timer | undefined;
  /** The seal's delay after the newest write. */
  #sealAfterMs: number;
  #sealDue = false;
  /** Whether the newest batch must be sealed when the log goes idle. */
  #needsSeal = false;
  /** Whether the newest batch goes without a seal, even once it is committed. */
  #skipsSeal = false;
  #commitTimer: Timer | undefined;
  #commitDue = false;
  #lastWriteMs = 0;
  /** Resolves the promise of a `roll` that has not begun. */
  #rollDue: (() => void) | undefined;

  constructor(parts: WriterParts) {
    this.#parts = parts;
    this.#sealAfterMs = parts.context.sealAfterMs;
  }

  start(listener: LogStoreListener): void {
    invariant(this.#listener === undefined, "the log store was already started");
    this.#listener = listener;
    this.#reportFailure();
  }

  /**
   * Queues a write. After a failure the write is dropped, since the listener has already been
   * notified. Throws `CLOSED` after `close`, and rethrows errors from `BatchQueue.push`.
   */
  write(write: LogWrite): void {
    invariant(this.#listener !== undefined, "write before start");
    if (this.#state === "failed") return;
    if (this.#state === "closing") throw new EngineError("CLOSED", "the log is closed");
    const { queue, appender, context } = this.#parts;
    queue.push(write);
    appender.isAlone = write.isAlone === true;
    const sealAfterMs = appender.isAlone ? context.loneSealAfterMs : context.sealAfterMs;
    if (sealAfterMs < this.#sealAfterMs) {
      this.#sealTimer?.cancel();
      this.#sealTimer = undefined;
    }
    this.#sealAfterMs = sealAfterMs;
    this.#wake();
  }

  /** Records a commit index with the next batch or seal, or else by itself (rule: late-commit). */
  committed(index: LogIndex): void {
    this.#parts.queue.committed(index);
    this.#scheduleCommit();
  }

  /**
   * Continues in the prepared segment before the current one is full, if that is of the smallest
   * size. A failure is reported to the listener, like that of any write.
   */
  async roll(): Promise<void> {
    if (this.#state !== "open") return;
    const rolled = new Promise<void>((resolve) => {
      this.#rollDue = resolve;
    });
    this.#wake();
    // The loop ends without the roll if an earlier write fails.
    await Promise.race([rolled, this.#run]);
  }

  /** Stops writing permanently. The listener is notified asynchronously. */
  fail(error: unknown): void {
    if (this.#state === "failed") return;
    this.#state = "failed";
    this.#sealTimer?.cancel();
    this.#commitTimer?.cancel();
    this.#failure = error instanceof Error ? error : new Error(String(error));
    this.#reportFailure();
  }

  #reportFailure(): void {
    const [listener, failure] = [this.#listener, this.#failure];
    if (listener === undefined || failure === undefined) return;
    this.#parts.context.clock.defer(() => listener.failed(failure));
  }

  /** Flushes the queue and writes a seal. Does nothing if already closed or failed. */
  async close(): Promise<void> {
    this.#sealTimer?.cancel();
    this.#commitTimer?.cancel();
    if (this.#state === "open") {
      this.#state = "closing";
      this.#sealDue = true;
      this.#commitDue = true;
      this.#wake();
    }
    await this.#run;
  }

  #wake(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#run = this.#writeAll();
  }

  /** Writes until there is nothing left to write. */
  async #writeAll(): Promise<void> {
    const { queue } = this.#parts;
    try {
      let landed: FilledBatch | undefined;
      for (;;) {
        // Start the next write before reporting the previous one, so that the listener's work
        // overlaps with the I/O.
        const rolled = this.#rollDue && this.#roll(this.#rollDue);
        const filled = rolled ? undefined : queue.take();
        const written =
          rolled ?? (filled ? this.#append(filled) : (this.#seal() ?? this.#recordCommit()));
        if (landed?.batch !== undefined) this.#listener?.persisted(landed.batch);
        if (written === undefined && landed === undefined) break;
        await written;
        if (filled !== undefined) queue.landed();
        landed = filled;
        if (this.#state === "failed") break;
      }
    } catch (error) {
      this.#failUnlessDiskFull(error);
    }
    this.#isRunning = false;
    this.#scheduleSeal();
    this.#scheduleCommit();
  }

  #append(filled: FilledBatch): Promise<void> {
    const { queue, appender, pool } = this.#parts;
    const written = appender.append(filled.builder, filled.commitIndex, pool);
    this.#needsSeal = filled.needsSeal;
    this.#skipsSeal = !filled.needsSeal;
    queue.refill();
    return written;
  }

  async #roll(done: () => void): Promise<void> {
    const { appender, pool } = this.#parts;
    this.#rollDue = undefined;
    if (this.#state === "open" && pool.holdsSmallest) {
      await appender.roll(pool, SECTOR_BYTES);
      // After a purge, only this segment's first batch holds the term and vote. Unsealed, damage to
      // it would look like a torn write. The queue's commit index may cover unwritten entries.
      await appender.seal(appender.commitIndex);
    }
    done();
  }

  #seal(): Promise<void> | undefined {
    const { queue, appender } = this.#parts;
    if (!this.#sealDue) return undefined;
    this.#sealDue = false;
    this.#needsSeal = false;
    return appender.canSeal ? appender.seal(queue.commitIndex) : undefined;
  }

  #recordCommit(): Promise<void> | undefined {
    const { queue, appender, pool } = this.#parts;
    if (!this.#commitDue) return undefined;
    this.#commitDue = false;
    // A commit index is not worth waiting for disk space, or a new segment at a close.
    const hasRoom = appender.fitsSeal || (this.#state === "open" && pool.held !== undefined);
    return this.#owesCommit && hasRoom ? appender.recordCommit(queue.commitIndex, pool) : undefined;
  }

  get #owesCommit(): boolean {
    const { queue, appender } = this.#parts;
    return !this.#skipsSeal && queue.commitIndex > appender.commitIndex;
  }

  /** Closing while waiting for disk space is not a failure, because no write was attempted. */
  #failUnlessDiskFull(error: unknown): void {
    if (this.#state === "closing" && isEngineError(error, "DISK_FULL")) return;
    this.fail(error);
  }

  /** Checks for an idle log every `sealAfterMs`, which is cheaper than a timer per write. */
  #scheduleSeal(): void {
    const { clock } = this.#parts.context;
    this.#lastWriteMs = clock.nowMs();
    if (this.#sealTimer !== undefined || this.#state !== "open" || !this.#needsSeal) return;
    const check = (): void => {
      this.#sealTimer = undefined;
      if (this.#isRunning || this.#state !== "open") return;
      const waitMs = this.#lastWriteMs + this.#sealAfterMs - clock.nowMs();
      if (waitMs > 0) {
        this.#sealTimer = clock.setTimer(waitMs, check);
        return;
      }
      this.#sealDue = this.#needsSeal && this.#parts.appender.canSeal;
      if (this.#sealDue) this.#wake();
      else this.#scheduleCommit();
    };
    this.#sealTimer = clock.setTimer(this.#sealAfterMs, check);
  }

  /** Sets a timer only for a commit index that no write in flight or planned seal will carry. */
  #scheduleCommit(): void {
    if (this.#isRunning || this.#sealTimer !== undefined || this.#commitTimer !== undefined) return;
    if (this.#state !== "open" || !this.#owesCommit) return;
    const { clock } = this.#parts.context;
    const lastWriteMs = this.#lastWriteMs;
    this.#commitTimer = clock.setTimer(lateCommitMs, () => {
      this.#commitTimer = undefined;
      this.#commitDue = !this.#isRunning && this.#lastWriteMs === lastWriteMs;
      if (this.#commitDue) this.#wake();
      else this.#scheduleCommit();
    });
  }
}
