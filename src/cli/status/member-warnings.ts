import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import { noClusterSecretWarning } from "../../client/api/admin/cluster-secret-warning.ts";

/** Three default election timeouts. */
const silentMsMin = 3_000;

/** Names the nodes that have no cluster secret although they need one. */
export function secretWarnings(reports: readonly NodeReport[]): readonly string[] {
  const clusterIds = new Set(reports.flatMap(({ clusterId }) => clusterId || []));
  if (clusterIds.size < 2) return secretWarningsWithinCluster(reports);
  return [...clusterIds].flatMap((id) =>
    secretWarningsWithinCluster(reports.filter(({ clusterId }) => clusterId === id)),
  );
}

function secretWarningsWithinCluster(reports: readonly NodeReport[]): readonly string[] {
  const lacking = reports.filter((report) => report.lacksClusterSecret);
  if (lacking.length === 0) return [];
  const having = reports.filter((one) => !one.lacksClusterSecret);
  if (having.length > 0) {
    return [
      `${subject(lacking)} no cluster_secret, but ${subject(having)} one, so they refuse each ` +
        "other; set the same tls.cluster_secret (D_ENGINE__TLS__CLUSTER_SECRET) on all members",
    ];
  }
  const isExposed = lacking.some((report) => report.authEnabled);
  return isExposed ? [noClusterSecretWarning(subject(lacking))] : [];
}

/** Names the members that the leader does not hear from. The member list shows only their roles. */
export function silenceWarnings(leader: NodeReport | undefined): readonly string[] {
  return (leader?.peers ?? [])
    .filter(({ silentMs }) => silentMs >= silentMsMin)
    .map(
      ({ id, silentMs }) =>
        `node ${id} has not responded to the leader for ${Math.floor(silentMs / 1_000)} s; ` +
        "if it is running, see its log and the leader's",
    );
}

/** Returns "node 3 has" or "nodes 1, 2 have". */
function subject(reports: readonly NodeReport[]): string {
  const ids = [...new Set(reports.map(({ nodeId }) => nodeId))].sort((a, b) => a - b);
  return ids.length === 1 ? `node ${ids[0]} has` : `nodes ${ids.join(", ")} have`;
}
