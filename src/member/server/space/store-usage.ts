import { invariant } from "../../../base/invariant.ts";
import type { StoreUsage } from "../../../client/api/admin/space-types.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";
import { gravestOf } from "../../node/kv-node/raised-alarms.ts";
import type { DiskSpace } from "../disk-space.ts";

/** Reads how full the store and the disk are, in constant time and without waiting for the disk. */
export function usageOf({ store, driver }: KvNode, diskSpace: DiskSpace): StoreUsage {
  const { room } = store;
  invariant(room !== undefined, "the store of a server has no quota");
  const { used, max, limitedBy, level } = room;
  const isHeap = used.heapBytes / max.heapBytes > used.totalBytes / max.totalBytes;
  const part = isHeap ? "heapBytes" : "totalBytes";
  const alarm = gravestOf(driver.alarms.raised);
  const disk = diskSpace.read();
  return {
    usedBytes: Math.round(used[part]),
    quotaBytes: Math.min(Math.round(max[part]), Number.MAX_SAFE_INTEGER),
    limitedBy,
    level,
    ...(alarm && { alarm }),
    ...(disk && { diskFreeBytes: disk.freeBytes }),
  };
}
