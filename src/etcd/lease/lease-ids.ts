import { isAlias } from "../../store/kv/leases/lease.ts";

/** A command's reference to a lease: a native ID or an alias. */
export interface NamedLease {
  readonly id: number;
  readonly alias?: bigint;
}

/**
 * Converts a client's signed 64-bit lease ID. 0 means no lease or, in a grant, a server-chosen ID.
 */
export function leaseNamed(id: bigint): NamedLease {
  return isAlias(id) ? { id: 0, alias: id } : { id: Number(id) };
}
