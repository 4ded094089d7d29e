import {
  EngineError,
  invariant,
  isEngineError,
  type LogStoreListener,
  type LogWrite,
  type Timer,
} from "@d-engine/core";
import type { BatchAppender } from "./batch-appender.js";
import type { BatchQueue, FilledBatch } from "./batch-queue.js";
import type { LogContext } from "./log-context.js";
import type { SegmentPool } from "./segment-pool.js";

interface WriterParts {
  readonly context: LogContext;
  readonly queue: BatchQueue;
  readonly appender: BatchAppender;
  readonly pool: SegmentPool;
}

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
  #sealDue = false;
  /** Whether the newest batch must be sealed when the log goes idle. */
  #needsSeal = false;
  #lastWriteMs = 0;

  constructor(parts: WriterParts) {
    this.#parts = parts;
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
    this.#parts.queue.push(write);
    this.#wake();
  }

  /** Stops writing permanently. The listener is notified asynchronously. */
  fail(error: unknown): void {
    if (this.#state === "failed") return;
    this.#state = "failed";
    this.#sealTimer?.cancel();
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
    if (this.#state === "open") {
      this.#state = "closing";
      this.#sealDue = true;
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
    try {
      let landed: FilledBatch | undefined;
      for (;;) {
        // Start the next write before reporting the previous one, so that the listener's work
        // overlaps with the I/O.
        const flight = this.#launch();
        if (landed !== undefined) this.#report(landed);
        if (flight === undefined && landed === undefined) break;
        landed = await flight?.landing;
        if (this.#state === "failed") break;
      }
    } catch (error) {
      this.#failUnlessDiskFull(error);
    }
    this.#isRunning = false;
    this.#scheduleSeal();
  }

  #launch(): { readonly landing: Promise<FilledBatch | undefined> } | undefined {
    const { queue, appender, pool } = this.#parts;
    const filled = queue.take();
    if (filled !== undefined) {
      const written = appender.append(filled.builder, filled.commitIndex, pool);
      this.#needsSeal = filled.needsSeal;
      queue.refill();
      return { landing: this.#land(written, filled) };
    }
    if (!this.#sealDue) return undefined;
    this.#sealDue = false;
    this.#needsSeal = false;
    if (!appender.canSeal) return undefined;
    return { landing: appender.seal(queue.commitIndex).then(() => undefined) };
  }

  async #land(written: Promise<void>, filled: FilledBatch): Promise<FilledBatch> {
    await written;
    this.#parts.queue.landed();
    return filled;
  }

  #report(landed: FilledBatch): void {
    if (landed.batch !== undefined) this.#listener?.persisted(landed.batch);
  }

  /** Closing while waiting for disk space is not a failure, because no write was attempted. */
  #failUnlessDiskFull(error: unknown): void {
    if (this.#state === "closing" && isEngineError(error, "DISK_FULL")) return;
    this.fail(error);
  }

  /** Checks for an idle log every `sealAfterMs`, which is cheaper than a timer per write. */
  #scheduleSeal(): void {
    const { clock, sealAfterMs } = this.#parts.context;
    this.#lastWriteMs = clock.nowMs();
    if (this.#sealTimer !== undefined || this.#state !== "open" || !this.#needsSeal) return;
    const check = (): void => {
      this.#sealTimer = undefined;
      if (this.#isRunning || this.#state !== "open") return;
      const waitMs = this.#lastWriteMs + sealAfterMs - clock.nowMs();
      if (waitMs > 0) {
        this.#sealTimer = clock.setTimer(waitMs, check);
        return;
      }
      this.#sealDue = this.#needsSeal && this.#parts.appender.canSeal;
      if (this.#sealDue) this.#wake();
    };
    this.#sealTimer = clock.setTimer(sealAfterMs, check);
  }
}
