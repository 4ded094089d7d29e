import type { Logger } from "../../../base/ports/logger.ts";
import { StandaloneEngine } from "../../../host/standalone-engine.ts";
import { forgetRescueOrder } from "../../../member/server/repair/rescue-once.ts";
import { tuneRuntime } from "../../../member/server/runtime-tuning.ts";
import type { CliIo } from "../../cli-io.ts";
import { EXIT, type ExitCode } from "../../exit-codes.ts";
import { rejoining, untilClosed, untilStopSignal, waitForLeader } from "../../node-lifetime.ts";
import { compactByRevision } from "./compact-by-revision.ts";
import { retentionOf } from "./engine-settings.ts";
import type { MemberSettings } from "./member-settings.ts";
import { notifySystemd } from "./notify-systemd.ts";
import { type PlanSetup, planNode } from "./plan-node.ts";
import { readFlags } from "./read-flags.ts";
import { helpText, versionText } from "./serve-help.ts";
import { serveLogger } from "./serve-logger.ts";

/** Runs a node with etcd's configuration until a stop signal. Rejects if the node fails. */
export async function serveAsEtcd(
  args: readonly string[],
  io: CliIo,
  version: string,
): Promise<ExitCode> {
  const { environment } = io;
  const request = readFlags(args, environment);
  if (request.kind !== "serve") {
    io.out(request.kind === "help" ? helpText() : versionText(version));
    return EXIT.ok;
  }
  const { flags, warnings } = request;
  const logger = serveLogger(flags, io);
  for (const line of warnings) logger.warn(line);
  await untilStopSignal(
    io,
    (signal) => logger.info(`received ${signal}; shutting down`),
    (signal) => rejoining(() => serveAndRelease({ flags, environment, logger, signal }), signal),
  );
  logger.info("closed cleanly");
  return EXIT.ok;
}

async function serveAndRelease(setup: Omit<PlanSetup, "defer">): Promise<void> {
  const releases: (() => void)[] = [];
  try {
    await serve({ ...setup, defer: (release) => void releases.push(release) });
  } finally {
    for (const release of releases) release();
  }
}

async function serve(setup: PlanSetup): Promise<void> {
  const { flags, environment, logger, signal } = setup;
  const { config, member } = await planNode(setup);
  await using server = await StandaloneEngine.start(config);
  if (!flags.get("force-new-cluster")) await forgetRescueOrder(server.dataDir);
  tuneRuntime();
  const { engine } = server;
  const { revisions } = retentionOf(flags);
  if (revisions > 0) compactByRevision(engine, revisions, logger);
  await waitForLeader(server, signal);
  reportReady(server, member, logger);
  void notifySystemd(environment, logger);
  await untilClosed(server, signal);
}

function reportReady(
  { engine, dataDir }: StandaloneEngine,
  member: MemberSettings,
  logger: Logger,
) {
  const { name, clientUrls, initialAddresses } = member;
  const { members } = engine.localNode.status().configuration;
  if (members.length === 1 && initialAddresses.length > 1) {
    logger.warn(
      `--initial-cluster lists ${initialAddresses.length} members, but ${dataDir} belongs to a ` +
        "cluster of one; that flag only applies to an empty directory",
    );
  }
  // Scripts and test containers wait for these words of etcd.
  logger.info("ready to serve client requests", {
    member: name,
    nodeId: engine.identity.nodeId,
    clientUrls: clientUrls.map(({ text }) => text),
    dataDir,
  });
}
