import { EngineError, isEngineError } from "../../../base/errors.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { type JoinOptions, joinCluster } from "../../node/joining/join-cluster.ts";
import type { GivenAddress } from "../../node/members/member-search.ts";
import { TRUST_ADVICE } from "../../node/members/rejoin-required.ts";
import { forgetPendingJoin, pendingInstanceId } from "../bootstrap/pending-join.ts";
import { ProcessRef } from "../process-ref.ts";
import type { ResolvedSettings } from "../settings/options.ts";
import type { StartHooks } from "../settings/start-hooks.ts";
import { type DirectoryFiles, replaceDirectory } from "./replace-directory.ts";

/** The connection options and settings that a node needs to rejoin its cluster. */
export interface ReturnSetup extends Pick<JoinOptions, "connect" | "secret"> {
  readonly settings: ResolvedSettings;
  readonly hooks: StartHooks;
  readonly members: readonly Member[];
  /** Member addresses from the settings, in case all members have moved. */
  readonly addresses: readonly GivenAddress[];
}

/**
 * Lets a member whose data directory is outdated rejoin its cluster. The cluster readmits it under
 * the same id, and a new directory replaces the old one, which is moved aside. The other members
 * hold every entry that it had acknowledged. `objection` is the reason a peer gave for rejecting
 * it.
 *
 * @throws EngineError `NODE_REPLACED` if the node was removed or replaced by another directory, or
 *   `CLUSTER_UNAVAILABLE` if the cluster could not decide in time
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
  logger.warn(`${objection}; rejoining the cluster with a new data directory`);
  // Keep the pending instance id until the directory is installed, for retries after a crash.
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
    }).catch((error: unknown) => {
      if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
      throw new EngineError(error.code, `${error.message}. ${TRUST_ADVICE}`, { cause: error });
    }),
  );
  const kept = await replaceDirectory(files, joined.identity, settings);
  logger.warn(`moved the contents of the outdated data directory to ${kept}`);
  await forgetPendingJoin(files.directory, files.fileSystem);
}

const returnTimeoutMs = 60_000;
