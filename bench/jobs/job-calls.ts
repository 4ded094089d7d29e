import type { JobCalls } from "./job-process.ts";

export const PAYLOAD_BYTES = 256;

export type ColdCall = "put" | "lock" | "job";

export type Store =
  | {
      readonly kind: "directory";
      readonly dataDir: string;
      readonly mayHost: boolean;
      /** Another build of d-engine to run. */
      readonly checkout: string | undefined;
    }
  | { readonly kind: "postgres"; readonly url: string }
  | { readonly kind: "sqlite"; readonly folder: string }
  | { readonly kind: "valkey"; readonly port: number };

/** One call of a handler. */
export interface JobRun {
  readonly number: number;
  readonly startedMs: number;
  /** The time since the job was due, or else since its `add`. */
  readonly waitedMs: number;
  readonly dueMs: number | undefined;
}

export interface JobRequest {
  readonly name: keyof JobCalls;
  readonly args: readonly unknown[];
}

/** Reads a monotonic clock that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
