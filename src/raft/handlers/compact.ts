import type { LogId } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { RaftState } from "../state.ts";

/**
 * Drops entries up to `base`, which a durable snapshot covers (§7). They count as durable even if
 * their own writes are not acknowledged yet. A base older than an installed snapshot is ignored.
 */
export function onCompact(node: RaftState, base: LogId): void {
  invariant(
    base.index <= node.appliedIndex,
    () => `compacting to ${base.index}, past applied index ${node.appliedIndex}`,
  );
  node.log.compact(base);
  node.durability.covered(node.log.base.index);
  node.configurations.compact(base.index);
}
