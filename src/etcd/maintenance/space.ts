import type { KvNode } from "../../member/node/kv-node/kv-node.ts";

/** The counterparts of etcd's database size and quota. */
export interface Space {
  readonly sizeBytes: number;
  /** 0 if the store has no quota. */
  readonly quotaBytes: number;
}

/**
 * Returns the store's estimated size, and its quota or else what fits on the disk. If a quota's heap
 * part would run out first, the size is scaled up, so that the store is full when it reaches the quota.
 */
export function spaceOf({ store }: KvNode): Space {
  const { room } = store;
  if (room === undefined) return { sizeBytes: store.bytes, quotaBytes: 0 };
  const quotaBytes = Math.round(room.max.totalBytes);
  return { sizeBytes: Math.round(room.share * quotaBytes), quotaBytes };
}

/** Whether the NOSPACE alarm is raised: this node rejects writes for lack of quota or disk space. */
export function hasNoSpace({ driver, store }: KvNode): boolean {
  return driver.condition.refusesWrites || store.room?.level === "full";
}
