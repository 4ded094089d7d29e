import { OWN_LEASE_IDS_FROM } from "../leases/lease.ts";
import { numberKey } from "../pages/bytes.ts";
import type { Forest } from "../pages/forest.ts";

/** Counts the keys that a restore keeps, without reading them. */
export function countKeys({ trees }: Forest, keepsLeases: boolean): number {
  const leased = keepsLeases ? 0 : trees.leaseKeys.rank(numberKey(OWN_LEASE_IDS_FROM));
  return trees.records.size - leased;
}
