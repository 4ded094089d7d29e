/** The workload of one client process. */
export type CrowdRole = "put" | "read" | "delete" | "watch" | "stall";

export interface CrowdSiteOptions {
  readonly name: CrowdRole;
  readonly addresses: readonly string[];
  /** The number of keys under `keys/`, numbered from 0. */
  readonly keys: number;
}

/** The summary that a client process prints when it stops. */
export interface CrowdLine {
  readonly role: CrowdRole;
  readonly calls: number;
  /** The first few error messages. */
  readonly failures: readonly string[];
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export function keyAt(n: number): string {
  return `keys/${String(n).padStart(9, "0")}`;
}
