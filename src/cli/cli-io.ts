import type { LogStream } from "./log-sink.ts";
import { terminalSafe } from "./printable.ts";

/** The streams that commands read and write. */
export interface CliIo {
  /** Writes command output to stdout. Pass bytes for output that must not be escaped. */
  out(text: string | Uint8Array): void;
  /** Writes a one-line error or note to stderr. */
  err(line: string): void;
  /** The stream that `err` writes to, for logging that must not block on a slow reader. */
  readonly log: LogStream;
  /** Exits the process after `timeoutMs`, even if some output is still unread. */
  exitWithin(timeoutMs: number): void;
  /** Resolves when stdout has drained enough to accept more output. */
  flushed(): Promise<void>;
  /** Aborts when the reader closes stdout. */
  readonly ended: AbortSignal;
  /** The current terminal size, or `undefined` if stdout is not a terminal. */
  readonly terminal: TerminalSize | undefined;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Reads all of standard input, stopping once it exceeds `bytesMax`. */
  readStdin(bytesMax: number): Promise<Uint8Array>;
  /** Streams standard input, for a command that accepts any amount. */
  streamStdin(): AsyncIterable<Uint8Array>;
}

/** Terminal size in characters. */
export interface TerminalSize {
  readonly columns: number;
  readonly rows: number;
}

/** Returns the standard streams of this process. */
export function processIo(): CliIo {
  // A reader that exits early, such as `head`, must not crash the program.
  const ended = new AbortController();
  process.stdout.on("error", (error) => {
    endQuietly(error);
    ended.abort();
  });
  process.stderr.on("error", endQuietly);
  return {
    out: (text) => void process.stdout.write(text),
    err: (line) => void process.stderr.write(`${line}\n`),
    log: process.stderr,
    exitWithin: (timeoutMs) => void setTimeout(() => process.exit(), timeoutMs).unref(),
    flushed: () => flushed(ended.signal),
    ended: ended.signal,
    get terminal() {
      const { isTTY, columns, rows } = process.stdout;
      return isTTY ? { columns, rows } : undefined;
    },
    environment: process.env,
    readStdin,
    streamStdin: () => process.stdin,
  };
}

/**
 * Escapes control and direction characters in all text that commands print. Names, JSON strings and
 * error messages can carry them from any client of the store.
 */
export function escapingIo(io: CliIo): CliIo {
  return {
    ...io,
    out: (text) => io.out(typeof text === "string" ? terminalSafe(text) : text),
    err: (line) => io.err(terminalSafe(line)),
    get terminal() {
      return io.terminal;
    },
  };
}

async function flushed(ended: AbortSignal): Promise<void> {
  if (!process.stdout.writableNeedDrain || ended.aborted) return;
  await new Promise<void>((resolve) => {
    const done = (): void => {
      process.stdout.off("drain", done);
      ended.removeEventListener("abort", done);
      resolve();
    };
    process.stdout.once("drain", done);
    ended.addEventListener("abort", done, { once: true });
  });
}

function endQuietly(error: NodeJS.ErrnoException): void {
  // EPIPE means that the reader is gone, EIO that the terminal was closed.
  if (error.code !== "EPIPE" && error.code !== "EIO") throw error;
}

/** Reads at most one chunk past the limit, so the caller can detect oversized input. */
async function readStdin(bytesMax: number): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin) {
    chunks.push(chunk as Buffer);
    bytes += (chunk as Buffer).length;
    if (bytes > bytesMax) break;
  }
  return Buffer.concat(chunks);
}
