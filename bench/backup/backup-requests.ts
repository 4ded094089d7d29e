import { fileURLToPath } from "node:url";
import type { SharedConfig } from "d-engine";
import { AskedProcess } from "../asked-process.ts";

export type BackupRequest =
  | {
      readonly kind: "start";
      readonly config: SharedConfig;
      readonly variables: Readonly<Record<string, string>>;
    }
  | { readonly kind: "fill"; readonly keys: number; readonly valueBytes: number }
  | { readonly kind: "backUp"; readonly full: boolean }
  /** Puts keys, or adds jobs and waits for them to run, and then uploads what is left. */
  | {
      readonly kind: "load";
      readonly operation: "put" | "job";
      readonly callers: number;
      readonly durationMs: number;
      readonly valueBytes: number;
    }
  /** Holds a lease, and puts keys at a fixed rate, which may be 0. */
  | {
      readonly kind: "steady";
      readonly perSecond: number;
      readonly durationMs: number;
      readonly valueBytes: number;
      readonly leaseTtlMs: number;
    }
  | { readonly kind: "close" };

/** The cost of one request. */
export interface BackupAnswer {
  readonly ms: number;
  readonly operations: number;
  readonly cpuMicros: number;
  /** Requests to S3 by method, and the bytes that they sent. */
  readonly requests: Readonly<Record<string, number>>;
  readonly sentBytes: number;
}

export type BackupProcess = AskedProcess<BackupRequest, BackupAnswer>;

export function backupProcess(name: string): BackupProcess {
  return new AskedProcess(name, fileURLToPath(new URL("./backup-process.ts", import.meta.url)));
}
