/** What the callers of one process do. */
export type CrowdRole = "put" | "read" | "delete" | "watch" | "stand still";

export interface CrowdSiteOptions {
  readonly name: CrowdRole;
  readonly addresses: readonly string[];
  /** Below `keys/`, numbered from 0. */
  readonly keys: number;
}

/** What a process prints when it is told to end. */
export interface CrowdLine {
  readonly role: CrowdRole;
  readonly calls: number;
  /** The first few errors, in words. */
  readonly failures: readonly string[];
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export function keyAt(n: number): string {
  return `keys/${String(n).padStart(9, "0")}`;
}
