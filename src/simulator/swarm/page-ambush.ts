import type { DiskOperation } from "../../store/storage/testing/disk-operation.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { isPagePath } from "../disk/page-files.ts";
import type { PageTask } from "./plan.ts";

/**
 * Calls `strike` when a node's disk is about to complete the given operation of a task, counting
 * from 1. The operations of a cleaning are those that follow a pass: its checkpoint, and the removal
 * of files.
 */
export function ambushPageTask(
  node: SimulatedNode,
  { task, operation }: { readonly task: PageTask; readonly operation: number },
  strike: () => void,
): void {
  const before = { driver: node.driver, cleanings: node.driver?.counters.pageCleanings ?? 0 };
  const belongs = ({ path }: DiskOperation): boolean => {
    const { driver, pages } = node;
    if (driver === undefined || pages === undefined) return false;
    if (task === "conversion") return pages.isConverting && !path.startsWith("/data/log");
    if (!pages.isConverted || !isPagePath(path)) return false;
    const cleanings = driver === before.driver ? before.cleanings : 0;
    return task === "checkpoint" || driver.counters.pageCleanings > cleanings;
  };
  let left = operation;
  node.disk.ambushes.add((next) => {
    if (!belongs(next) || --left > 0) return false;
    strike();
    return true;
  });
}
