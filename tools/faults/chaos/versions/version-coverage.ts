import type { HistoryOperation } from "../../../../src/simulator/checkers/history.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import type { Host } from "../network/host.ts";

/** How often each combination of client and member version was exercised. */
export interface CoverageCounts {
  /** Successful operations of older clients over the operation stream. */
  readonly olderBySession: number;
  /** Successful operations of older clients as unary calls. */
  readonly olderByCalls: number;
  /** Reads by older-version clients that a current-version member served locally. */
  readonly olderAtPresent: number;
  /** Reads by current-version clients that an older-version member served locally. */
  readonly presentAtOlder: number;
}

/** The operations required per combination. Few, to keep the run short. */
const enough = 5;

const nothing: CoverageCounts = {
  olderBySession: 0,
  olderByCalls: 0,
  olderAtPresent: 0,
  presentAtOlder: 0,
};

/** Tracks the version of each node incarnation, because the history names only incarnations. */
export class VersionCoverage {
  readonly #lives = new Map<string, "older" | "present">();

  /** Records the version of a node that has just started. */
  started(cluster: ChaosCluster, node: Host, version: "older" | "present"): void {
    const life = cluster.lives.filter((life) => life.node === node).length;
    this.#lives.set(`${node}#${life}`, version);
  }

  count(operations: readonly HistoryOperation[]): CoverageCounts {
    const counts: Record<keyof CoverageCounts, number> = { ...nothing };
    for (const { client, node, status } of operations) {
      if (status !== "ok") continue;
      const transport = /\.older-(session|calls)-/.exec(client)?.[1];
      if (transport !== undefined)
        counts[transport === "session" ? "olderBySession" : "olderByCalls"] += 1;
      // Only eventual reads name a node; all other operations go to the leader.
      const version = this.#lives.get(node ?? "");
      if (transport !== undefined && version === "present") counts.olderAtPresent += 1;
      if (transport === undefined && version === "older") counts.presentAtOlder += 1;
    }
    return counts;
  }
}

/** Whether every combination has been exercised enough since `before`. */
export function isCovered(before: CoverageCounts, now: CoverageCounts): boolean {
  const names = Object.keys(nothing) as (keyof CoverageCounts)[];
  return names.every((name) => now[name] >= before[name] + enough);
}

/** Errors that this load can get only from a protocol mismatch between versions. */
const protocolMismatch = /(?:INVALID_REQUEST|INVALID_RESPONSE|VERSION_MISMATCH|UNIMPLEMENTED)$/;

/**
 * Lists failures that no fault or leader change explains. `counts` comes from the history recorder.
 */
export function protocolMismatches(counts: ReadonlyMap<string, number>): string[] {
  return [...counts]
    .filter(([kind]) => protocolMismatch.test(kind))
    .map(([kind, count]) => `${count} calls failed with a protocol mismatch: ${kind}`);
}
