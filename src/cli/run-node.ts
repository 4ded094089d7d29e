import { resolve } from "node:path";
import type { Logger } from "../base/ports/logger.ts";
import {
  engineConfigOf,
  type LoadedConfig,
  logLevelOf,
  resolveCommandConfig,
} from "../host/config/load-config.ts";
import { StandaloneEngine } from "../host/standalone-engine.ts";
import { tuneRuntime } from "../member/server/runtime-tuning.ts";
import type { CliIo } from "./cli-io.ts";
import { cliLogger } from "./cli-logger.ts";
import { etcdDirectoryError, isEtcdDirectory } from "./etcd/serve/data-directory.ts";
import { etcdVariables } from "./etcd/serve/etcd-variables.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { rejoining, untilClosed, untilStopSignal, waitForLeader } from "./node-lifetime.ts";
import { humanReport, jsonReport, type StartReport } from "./start-report.ts";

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
  const logger = cliLogger(logLevelOf(settings), io);
  warnOfEtcdVariables(io, logger);
  if (isEtcdDirectory(config.dataDir)) throw etcdDirectoryError(config.dataDir);
  await untilStopSignal(io, report.closing, (signal) => {
    report.starting(resolve(config.dataDir));
    return rejoining(() => serve(config, logger, report, signal), signal);
  });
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
  await untilClosed(server, signal);
}

/** Returns the flags that other commands need to trust this node's certificate. */
function tlsFlags({ tlsCert, tlsCa }: LoadedConfig): string {
  if (tlsCert === undefined) return "";
  return tlsCa === undefined ? " --tls" : ` --ca ${tlsCa}`;
}

/** Otherwise a node that was meant to replace an etcd member would start alone and without TLS. */
function warnOfEtcdVariables(io: CliIo, logger: Logger): void {
  const { known } = etcdVariables(io.environment);
  const names = known.filter(({ flag }) => flag.type !== "obsolete").map(({ from }) => from.key);
  if (names.length === 0) return;
  logger.warn(
    `"d-engine start" ignores ${names.join(", ")}; to run with etcd's configuration, use ` +
      '"d-engine etcd serve"',
  );
}
