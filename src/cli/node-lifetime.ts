import { isEngineError } from "../base/errors.ts";
import type { LeaderInfo } from "../client/api/client-types.ts";
import type { StandaloneEngine } from "../host/standalone-engine.ts";
import { RejoinRequired } from "../member/node/members/rejoin-required.ts";
import type { CliIo } from "./cli-io.ts";
import { onStopSignal } from "./stop-signals.ts";

/** How long to wait at exit for a stalled reader to consume the remaining output. */
const flushTimeoutMs = 5_000;

/** The abort reason for a stop signal that arrives during startup. */
class StopRequested extends Error {
  override readonly name = "StopRequested";
}

/** Runs `serve` with a signal that aborts on SIGINT or SIGTERM. */
export async function untilStopSignal(
  io: CliIo,
  onStop: (signal: string) => void,
  serve: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const stop = new AbortController();
  const unlisten = onStopSignal((signal) => {
    onStop(signal);
    stop.abort(new StopRequested());
  });
  try {
    await serve(stop.signal);
  } catch (error) {
    // A stop request during startup is still a clean shutdown.
    if (!(error instanceof StopRequested)) throw error;
  } finally {
    unlisten();
    io.exitWithin(flushTimeoutMs);
  }
}

/**
 * Runs `serve` again whenever the node stops in order to replace its data. The next startup then gets a
 * new data directory from the leader, or fails.
 */
export async function rejoining(serve: () => Promise<void>, signal: AbortSignal): Promise<void> {
  for (;;) {
    try {
      return await serve();
    } catch (error) {
      const causes = [error, (error as Error | undefined)?.cause];
      if (!causes.some((cause) => cause instanceof RejoinRequired)) throw error;
      signal.throwIfAborted();
    }
  }
}

/** Waits without a deadline, since the other members may start much later. */
export async function waitForLeader(
  server: StandaloneEngine,
  signal: AbortSignal,
): Promise<LeaderInfo> {
  for (;;) {
    try {
      return await server.engine.waitReady({ signal });
    } catch (error) {
      if (isEngineError(error, "CLUSTER_UNAVAILABLE")) continue;
      // Throw the root cause: it is more informative and determines the exit code.
      throw isEngineError(error, "CLOSED") ? (error.cause ?? error) : error;
    }
  }
}

/** Closes the node when `signal` aborts. If an error stops the node, rejects with that error. */
export async function untilClosed(server: StandaloneEngine, signal: AbortSignal): Promise<void> {
  const close = (): void => void server.close();
  signal.addEventListener("abort", close, { once: true });
  if (signal.aborted) close();
  const error = await server.closed;
  if (error !== undefined) throw error;
}
