import { isEngineError } from "../../base/errors.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import type { KeyRange, RangeOptions } from "../../client/api/kv/range.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { scopeOf } from "../recipe-ports.ts";

/**
 * Whether the client's machine has a copy of the store, and must ask others to confirm a read. Without a
 * leader, it is better to fail at a read than at a commit, whose outcome would be unknown.
 */
export function hasReplica(client: CoordinationClient): boolean {
  return scopeOf(client)?.clusterState?.() === "led";
}

/**
 * Reads this machine's copy, which may be stale. Resolves to `undefined` if the node refuses, as it
 * does while it has no data. The caller then makes a linearizable read, which reports any real error.
 */
export async function readReplica(
  client: CoordinationClient,
  keys: KeySelection,
  options?: RangeOptions,
): Promise<KeyRange | undefined> {
  try {
    return await client.range(keys, { ...options, consistency: "eventual" });
  } catch (error) {
    if (!isEngineError(error) || options?.signal?.aborted) throw error;
    return undefined;
  }
}
