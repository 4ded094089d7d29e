import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { onStopSignal } from "./stop-signals.ts";

/** Runs `work` until SIGINT, SIGTERM or a closed stdout, all of which exit with code 0. */
export async function untilStopped(
  io: CliIo,
  work: (signal: AbortSignal) => Promise<ExitCode>,
): Promise<ExitCode> {
  const stop = new AbortController();
  const unlisten = onStopSignal(() => stop.abort());
  const signal = AbortSignal.any([stop.signal, io.ended]);
  try {
    return await work(signal);
  } catch (error) {
    if (!signal.aborted) throw error;
    return EXIT.ok;
  } finally {
    unlisten();
  }
}
