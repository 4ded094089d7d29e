import { EngineError, type Member, type NodeIdentity, silentLogger } from "@d-engine/core";
import { type GivenAddress, type JoinOptions, joinCluster } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";
import type { ResolvedSettings } from "../options.js";
import { ProcessRef } from "../process-ref.js";
import type { StartHooks } from "../start-node.js";
import { forgetPendingJoin, pendingInstanceId } from "./pending-join.js";
import { type DirectoryFiles, replaceDirectory } from "./replace-directory.js";

/** How the node reaches the others, and what it was started with. */
export interface ReturnSetup extends Pick<JoinOptions, "connect" | "secret"> {
  readonly settings: ResolvedSettings;
  readonly hooks: StartHooks;
  readonly members: readonly Member[];
  /** Where the settings have others: all may have moved. */
  readonly addresses: readonly GivenAddress[];
}

/**
 * Lets a member whose data directory is outdated come back as a new one: the cluster takes it in under its id,
 * and a new directory takes the place of the old one, which is set aside. What it had acknowledged is on the
 * others. `objection` is what one of them has said.
 *
 * @throws EngineError `NODE_REPLACED` when the cluster does not want it back, as it was removed or another
 *   directory runs in its place, `CLUSTER_UNAVAILABLE` when nobody could decide that in time
 */
export async function returnWithNewDirectory(
  files: DirectoryFiles,
  { nodeId, instanceId: replaces, clusterId }: NodeIdentity,
  objection: string,
  { settings, hooks, members, addresses, ...way }: ReturnSetup,
): Promise<void> {
  const { logger = silentLogger, signal } = hooks;
  const own = members.find(({ id }) => id === nodeId);
  const others = members.filter(({ id }) => id !== nodeId);
  if (own === undefined) throw new EngineError("NODE_REPLACED", objection);
  logger.warn(`${objection}; this node asks to be taken in with a new data directory`);
  // Kept until the new directory is in its place: after a crash on the way it is the same one.
  const instanceId = await pendingInstanceId(files.directory, files.fileSystem);
  const joined = await new ProcessRef().during(
    joinCluster({
      ...way,
      endpoints: [...new Set([...others, ...addresses].map(({ address }) => address))],
      nodeId,
      address: settings.address,
      joinAs: own.status === "readOnly" ? "readOnly" : "promotable",
      instanceId,
      replaces,
      clusterId,
      timeoutMs: settings.join?.timeoutMs ?? returnTimeoutMs,
      clock: nodeClock,
      logger,
      signal,
    }),
  );
  const kept = await replaceDirectory(files, joined.identity, settings);
  logger.warn(`what the outdated data directory held is set aside in ${kept}`);
  await forgetPendingJoin(files.directory, files.fileSystem);
}

const returnTimeoutMs = 60_000;
