import type { admin, MessageInitShape } from "@d-engine/proto";
import type { StoreUsage } from "../../api/admin/space-types.js";

/** @internal */
export function wireUsage(usage: StoreUsage): MessageInitShape<typeof admin.StoreUsageSchema> {
  const { usedBytes, quotaBytes, level, alarm = "", diskFreeBytes } = usage;
  return {
    ...{ usedBytes: BigInt(usedBytes), quotaBytes: BigInt(quotaBytes), level, alarm },
    ...(diskFreeBytes !== undefined && { diskFreeBytes: BigInt(diskFreeBytes) }),
  };
}

export function usageOf(usage: admin.StoreUsage): StoreUsage {
  const { usedBytes, quotaBytes, level, alarm, diskFreeBytes } = usage;
  return {
    usedBytes: Number(usedBytes),
    quotaBytes: Number(quotaBytes),
    level: level === "full" || level === "scarce" ? level : "ample",
    ...((alarm === "NOSPACE" || alarm === "CORRUPT") && { alarm }),
    ...(diskFreeBytes !== undefined && { diskFreeBytes: Number(diskFreeBytes) }),
  };
}
