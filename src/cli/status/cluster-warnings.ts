import { isEngineError } from "../../base/errors.ts";
import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { ConnectOptions } from "../../client/connections/connect-options.ts";
import { connectAdmin } from "../../client/remote/admin/remote-admin.ts";
import { RESCUE_ADVICE } from "../rescue-advice.ts";
import { backupWarnings, leaderReport } from "./backup-status.ts";
import { secretWarnings, silenceWarnings } from "./member-warnings.ts";

/** Returns problems that need an operator's attention. */
export function clusterWarnings(reports: readonly NodeReport[]): readonly string[] {
  const limits = new Set(reports.flatMap((report) => report.limitWarnings ?? []));
  const alarms = new Set(reports.flatMap(({ divergence }) => divergence?.message ?? []));
  return [
    ...differentClusters(reports),
    ...alarms,
    ...new Set(reports.flatMap(({ damage }) => damage ?? [])),
    ...secretWarnings(reports),
    ...silenceWarnings(leaderReport(reports)),
    ...limits,
    ...backupWarnings(reports),
    ...noLeader(reports),
  ];
}

function noLeader(reports: readonly NodeReport[]): readonly string[] {
  if (reports.length === 0 || reports.some(({ leaderId }) => leaderId !== undefined)) return [];
  return [`no node knows a leader: start the missing members; ${RESCUE_ADVICE}`];
}

/** The member list cannot show this: a node of another cluster keeps its entry there. */
function differentClusters(reports: readonly NodeReport[]): readonly string[] {
  const clusters = new Map<string, Set<number>>();
  for (const { clusterId, nodeId } of reports) {
    if (clusterId) clusters.set(clusterId, (clusters.get(clusterId) ?? new Set()).add(nodeId));
  }
  if (clusters.size < 2) return [];
  const groups = [...clusters].map(([id, nodes]) => `node ${[...nodes].join(", ")} to ${id}`);
  return [
    `the nodes belong to different clusters: ${groups.join("; ")}. Check the addresses. If a node ` +
      "was left out of a restore, stop it, move its directory away and restore the same backup for it; " +
      "after a rescue, let the old members join with empty directories",
  ];
}

/** Returns the `warnings` field for JSON output, omitted if there are none. */
export function jsonWarnings(warnings: readonly string[]): { warnings?: readonly string[] } {
  return warnings.length === 0 ? {} : { warnings };
}

/** Fetches the status report of each endpoint that provides one. */
export async function nodeReports(
  endpoints: readonly string[],
  options: ConnectOptions,
): Promise<readonly NodeReport[]> {
  const reports = endpoints.map((endpoint) =>
    reportIfAvailable(async () => {
      await using admin = connectAdmin([endpoint], options);
      return await admin.status();
    }),
  );
  return (await Promise.all(reports)).filter((report) => report !== undefined);
}

/**
 * Fetches a status report, ignoring failures so that they cannot fail a command that has already
 * succeeded. The node may have stopped since, and servers that implement only the upstream d-engine
 * API have no report.
 */
export async function reportIfAvailable(
  read: () => Promise<NodeReport>,
): Promise<NodeReport | undefined> {
  try {
    return await read();
  } catch (error) {
    if (isEngineError(error)) return undefined;
    throw error;
  }
}
