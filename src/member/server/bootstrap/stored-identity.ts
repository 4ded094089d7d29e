import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import type { InitialCluster } from "./initial-cluster.ts";

interface GivenIdentity {
  readonly nodeId: number;
  readonly initialCluster: InitialCluster | undefined;
  readonly join?: object | undefined;
}

/**
 * Returns one warning for each setting that disagrees with the data directory. The directory takes
 * precedence: `initialCluster` and `nodeId` only initialize a new directory. After that the log
 * defines the membership, and configured addresses are only discovery hints, so they may change.
 */
export function settingsThatDisagree(given: GivenIdentity, stored: NodeIdentity): string[] {
  const lines: string[] = [];
  if (given.initialCluster !== undefined) {
    const asked = idsOf(Object.keys(given.initialCluster));
    const first = idsOf(stored.bootstrap.members.map(({ id }) => id));
    if (asked !== first) {
      lines.push(
        `initialCluster lists members (${asked}) that differ from the cluster's initial ` +
          `members (${first}); it is only used for discovery, so use d-engine member to change ` +
          "the membership",
      );
    }
  }
  const named = given.initialCluster !== undefined || given.join !== undefined;
  if (named && given.nodeId !== stored.nodeId) {
    lines.push(
      `nodeId ${given.nodeId} is ignored: this data directory belongs to node ${stored.nodeId}`,
    );
  }
  return lines;
}

function idsOf(ids: readonly (string | number)[]): string {
  return ids
    .map(Number)
    .sort((a, b) => a - b)
    .join(", ");
}
