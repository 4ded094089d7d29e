import { OWN_LEASE_IDS_FROM } from "../leases/lease.js";
import { numberKey } from "../pages/bytes.js";
import type { Forest } from "../pages/forest.js";

/** Counts the keys that a restore keeps, without reading them. */
export function countKeys({ trees }: Forest, keepsLeases: boolean): number {
  const leased = keepsLeases ? 0 : trees.leaseKeys.rank(numberKey(OWN_LEASE_IDS_FROM));
  return trees.records.size - leased;
}
