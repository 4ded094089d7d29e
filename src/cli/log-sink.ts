import type { Writable } from "node:stream";

/** The parts of a writable stream that `LogSink` needs. */
export type LogStream = Pick<Writable, "write" | "writableLength" | "once">;

/** A run of consecutive dropped lines. */
export interface LogGap {
  readonly lines: number;
  readonly durationMs: number;
}

export interface LogSinkOptions {
  /** Maximum bytes to buffer for the reader. @defaultValue 1 MiB */
  readonly bytesMax?: number;
  /** Called after lines were dropped, once the reader has drained the buffer. */
  readonly onGapEnd?: (gap: LogGap) => void;
}

/**
 * Writes log lines without blocking on a slow or stalled reader. Lines are buffered up to a limit,
 * then dropped and counted until the reader catches up, which gives one gap instead of many.
 *
 * This relies on Node.js writing to pipes and sockets asynchronously (except on Windows). Files and
 * terminals are written synchronously, so their lines survive a crash, but a stalled disk under the
 * log file stalls the node.
 */
export class LogSink {
  /** Total number of dropped lines. */
  dropped = 0;
  readonly #stream: LogStream;
  readonly #bytesMax: number;
  readonly #onGapEnd: ((gap: LogGap) => void) | undefined;
  #gap: { lines: number; readonly sinceMs: number } | undefined;

  constructor(stream: LogStream, { bytesMax = 1024 * 1024, onGapEnd }: LogSinkOptions = {}) {
    this.#stream = stream;
    this.#bytesMax = bytesMax;
    this.#onGapEnd = onGapEnd;
  }

  /** Writes one line, which must end with a newline. */
  write(line: string): void {
    if (this.#gap === undefined) {
      if (this.#stream.writableLength < this.#bytesMax) {
        this.#stream.write(line);
        return;
      }
      this.#gap = { lines: 0, sinceMs: performance.now() };
      this.#stream.once("drain", () => this.#endGap());
    }
    this.#gap.lines += 1;
    this.dropped += 1;
  }

  #endGap(): void {
    const gap = this.#gap;
    this.#gap = undefined;
    if (gap === undefined) return;
    this.#onGapEnd?.({ lines: gap.lines, durationMs: performance.now() - gap.sinceMs });
  }
}
