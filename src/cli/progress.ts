import type { CliIo } from "./cli-io.ts";
import { shownBytes } from "./space/space-output.ts";

/** How far one step of a long command has come. */
export interface Progress {
  /** The current phase, such as `reading the pages`. */
  readonly step: string;
  readonly done: number;
  /** May be an estimate. It is left out of the line once `done` exceeds it. */
  readonly total?: number | undefined;
  /** A plural noun. @defaultValue "bytes" */
  readonly unit?: string | undefined;
}

const quietMs = 2_000;
const terminalEveryMs = 2_000;
const logEveryMs = 10_000;

/**
 * Returns a function that prints progress to stderr, and is cheap enough to call for every page.
 * Work that ends within two seconds prints nothing.
 *
 * It prints whole lines, so warnings can come between them. It uses no timer, so it also works in
 * a synchronous loop and needs no cleanup.
 */
export function progressPrinter(
  io: Pick<CliIo, "err" | "terminal">,
  nowMs: () => number = () => performance.now(),
): (progress: Progress) => void {
  const startMs = nowMs();
  let dueMs = startMs + quietMs;
  return (progress) => {
    const atMs = nowMs();
    if (atMs < dueMs) return;
    dueMs = atMs + (io.terminal === undefined ? logEveryMs : terminalEveryMs);
    io.err(`${progress.step}: ${amount(progress)} after ${Math.round((atMs - startMs) / 1_000)} s`);
  };
}

function amount({ done, total = 0, unit = "bytes" }: Progress): string {
  const shown = unit === "bytes" ? shownBytes : (count: number) => count.toLocaleString("en-US");
  const noun = unit === "bytes" ? "" : ` ${unit}`;
  if (total === 0 || done > total) return `${shown(done)}${noun}`;
  return `${shown(done)} of ${shown(total)}${noun} (${Math.floor((done / total) * 100)} %)`;
}
