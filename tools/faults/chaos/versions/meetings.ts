import type { HistoryOperation } from "@d-engine/simulator";
import type { ChaosCluster } from "../chaos-cluster.js";
import type { Host } from "../network/host.js";

/** Who was answered by whom: what a run of two versions has tried at all. */
export interface MeetingCounts {
  /** Operations of older clients that were answered in a session. */
  readonly olderBySession: number;
  /** Those that were answered as calls of their own. */
  readonly olderByCalls: number;
  /** Reads that older clients were answered by members of the present version themselves. */
  readonly olderAtPresent: number;
  /** Reads that present clients were answered by older members themselves. */
  readonly presentAtOlder: number;
}

/** Few, so that it takes a moment only. */
const enough = 5;

const nothing: MeetingCounts = {
  olderBySession: 0,
  olderByCalls: 0,
  olderAtPresent: 0,
  presentAtOlder: 0,
};

/** Remembers which version each life of a node was one of, for the history tells lives. */
export class Meetings {
  readonly #lives = new Map<string, "older" | "present">();

  /** To be called when a node has been started. */
  started(cluster: ChaosCluster, node: Host, version: "older" | "present"): void {
    const life = cluster.lives.filter((life) => life.node === node).length;
    this.#lives.set(`${node}#${life}`, version);
  }

  count(operations: readonly HistoryOperation[]): MeetingCounts {
    const counts: Record<keyof MeetingCounts, number> = { ...nothing };
    for (const { client, node, status } of operations) {
      if (status !== "ok") continue;
      const way = /\.older-(session|calls)-/.exec(client)?.[1];
      if (way !== undefined) counts[way === "session" ? "olderBySession" : "olderByCalls"] += 1;
      // Only eventual reads name the node: others are answered by the leader, whoever is asked.
      const version = this.#lives.get(node ?? "");
      if (way !== undefined && version === "present") counts.olderAtPresent += 1;
      if (way === undefined && version === "older") counts.presentAtOlder += 1;
    }
    return counts;
  }
}

/** Whether each has met each since then. */
export function haveMet(before: MeetingCounts, now: MeetingCounts): boolean {
  const names = Object.keys(nothing) as (keyof MeetingCounts)[];
  return names.every((name) => now[name] >= before[name] + enough);
}

/** What calls of this load can be told only by somebody who does not understand them, or whom they do not. */
const neverTold = /(?:INVALID_REQUEST|INVALID_RESPONSE|VERSION_MISMATCH|UNIMPLEMENTED)$/;

/** Calls that failed as no fault and no change of leaders explains; `counts` are those of the recorder. */
export function misunderstandings(counts: ReadonlyMap<string, number>): string[] {
  return [...counts]
    .filter(([kind]) => neverTold.test(kind))
    .map(([kind, count]) => `${count} calls were not understood: ${kind}`);
}
