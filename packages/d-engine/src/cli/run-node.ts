import { resolve } from "node:path";
import type { LeaderInfo } from "@d-engine/client";
import { isEngineError } from "@d-engine/core";
import { type Logger, tuneRuntime } from "@d-engine/server";
import {
  engineConfigOf,
  type LoadedConfig,
  logLevelOf,
  resolveCommandConfig,
} from "../config/load-config.js";
import { StandaloneEngine } from "../standalone-engine.js";
import type { CliIo } from "./cli-io.js";
import { cliLogger } from "./cli-logger.js";
import { EXIT, type ExitCode } from "./exit-codes.js";
import { humanReport, jsonReport, type StartReport } from "./start-report.js";
import { onStopSignal } from "./stop-signals.js";

export interface RunNodeOptions {
  /** Path to the configuration file. */
  readonly config?: string;
  readonly json: boolean;
  /** Unparsed flag values by setting name. */
  readonly [setting: string]: unknown;
}

/**
 * Runs a node until SIGINT or SIGTERM. Resolves to the exit code after a clean shutdown, and
 * rejects if the node fails to start or stops with an error.
 */
export async function runNode(options: RunNodeOptions, io: CliIo): Promise<ExitCode> {
  const settings = resolveCommandConfig({
    config: options.config,
    environment: io.environment,
    flags: options,
  });
  const config = engineConfigOf(settings);
  const report = options.json ? jsonReport(io) : humanReport(io, tlsFlags(config));
  const stop = new AbortController();
  const unlisten = onStopSignal((signal) => {
    report.closing(signal);
    stop.abort(new StopRequested());
  });
  report.starting(resolve(config.dataDir));
  try {
    await serve(config, cliLogger(logLevelOf(settings), io), report, stop.signal);
  } catch (error) {
    // A stop request during startup is still a clean shutdown.
    if (!(error instanceof StopRequested)) throw error;
  } finally {
    unlisten();
    io.exitWithin(flushTimeoutMs);
  }
  report.closed();
  return EXIT.ok;
}

/** Resolves after a requested shutdown. If an error stops the node, rejects with that error. */
async function serve(
  config: LoadedConfig,
  logger: Logger,
  report: StartReport,
  signal: AbortSignal,
): Promise<void> {
  await using server = await StandaloneEngine.start({
    ...config,
    signal,
    logger,
    onProgress: report.progress,
  });
  // Tune V8 only after recovery, because its defaults grow the heap faster while data is loading.
  tuneRuntime();
  const { address, dataDir, engine } = server;
  const { nodeId, bootstrap } = engine.identity;
  const alone = bootstrap.members.length === 1;
  if (!alone) report.listening({ address, nodeId });
  const { leaderId, term } = await waitForLeader(server, signal);
  report.ready({ address, dataDir, nodeId, leaderId, term });
  const close = (): void => void server.close();
  signal.addEventListener("abort", close, { once: true });
  if (signal.aborted) close();
  const error = await server.closed;
  if (error !== undefined) throw error;
}

/** Returns the flags that other commands need to trust this node's certificate. */
function tlsFlags({ tlsCert, tlsCa }: LoadedConfig): string {
  if (tlsCert === undefined) return "";
  return tlsCa === undefined ? " --tls" : ` --ca ${tlsCa}`;
}

/** Waits without a deadline, since the other members may start much later. */
async function waitForLeader(server: StandaloneEngine, signal: AbortSignal): Promise<LeaderInfo> {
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

/** How long to wait at exit for a stalled reader to consume the remaining output. */
const flushTimeoutMs = 5_000;

/** The abort reason for a stop signal that arrives during startup. */
class StopRequested extends Error {
  override readonly name = "StopRequested";
}
