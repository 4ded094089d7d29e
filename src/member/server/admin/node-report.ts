import type { NodeReport } from "../../../client/api/admin/cluster-admin.ts";
import type { StoreUsage } from "../../../client/api/admin/space-types.ts";
import type { LocalNodeStatus } from "../../node/kv-node/local-node.ts";
import { VERSION } from "../version.ts";

/** Converts a node's status to the report that the admin API returns. */
export function reportOf(status: LocalNodeStatus, space?: StoreUsage): NodeReport {
  const { nodeId, clusterId, role, term, leaderId, leaderReady, peers } = status;
  const { lastLogIndex, commitIndex, lastApplied, revision, keys, logBytes } = status;
  const { snapshotBytes, leases, watches, uptimeMs } = status;
  const { authEnabled = false, lacksClusterSecret = false, limitWarnings = [] } = status;
  return {
    ...{ nodeId, clusterId, role, term, leaderId, leaderReady },
    ...{ lastLogIndex, commitIndex, appliedIndex: lastApplied, revision, keys, logBytes },
    ...{ snapshotBytes, leases, watches, uptimeMs, version: VERSION },
    ...{ authEnabled, lacksClusterSecret, limitWarnings },
    ...(status.backups && { backups: status.backups }),
    ...(space && { space }),
    ...(status.damage && { damage: status.damage }),
    ...(status.divergence && { divergence: status.divergence }),
    peers: peers.map(({ id, matchIndex, silentMs }) => ({ id, matchIndex, silentMs })),
  };
}
