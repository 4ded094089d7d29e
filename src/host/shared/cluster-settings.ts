/** Keeps a guest's cluster settings from being ignored, although only the host's are in force. */
import type { ClusterMembers } from "../../client/api/admin/cluster-admin.ts";
import { checkGuestJoin } from "../../member/server/join/join-target.ts";
import { nodeSettingsOf } from "../embedded-engine.ts";
import { engineSettingsOf } from "./engine-settings.ts";
import type { HostElection } from "./host-election.ts";
import { hostName } from "./host-precedence.ts";
import type { HostStatus } from "./host-status.ts";

/** For a guest that would listen: refuses a store that does not fit its settings. */
export async function checkStore(election: HostElection, status: HostStatus): Promise<void> {
  const { config, directory, dataDir: path } = election;
  if (config.join === undefined && config.initialCluster === undefined) return;
  const identity = await directory?.identity();
  // If the host cannot say, this process makes the checks when it takes over.
  const listed = await status.control({ method: "admin.members", args: [] }).catch(() => undefined);
  if (identity === undefined || listed === undefined) return;
  const { members } = listed as ClusterMembers;
  const hasChanged = status.current.membership.committedIndex > 0;
  const { settings } = nodeSettingsOf(engineSettingsOf(config));
  await checkGuestJoin({ path, identity, members, hasChanged }, settings, hostName(election));
}
