import type { Logger } from "@d-engine/core";
import { tuneRuntime } from "@d-engine/server";
import { forgetRescueOrder } from "@d-engine/server/internal";
import { StandaloneEngine } from "../../../standalone-engine.js";
import type { CliIo } from "../../cli-io.js";
import { EXIT, type ExitCode } from "../../exit-codes.js";
import { rejoining, untilClosed, untilStopSignal, waitForLeader } from "../../node-lifetime.js";
import { compactByRevision } from "./compact-by-revision.js";
import { retentionOf } from "./engine-settings.js";
import type { MemberSettings } from "./member-settings.js";
import { notifySystemd } from "./notify-systemd.js";
import { type PlanSetup, planNode } from "./plan-node.js";
import { readFlags } from "./read-flags.js";
import { helpText, versionText } from "./serve-help.js";
import { serveLogger } from "./serve-logger.js";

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
