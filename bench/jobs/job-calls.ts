import type { JobCalls } from "./job-process.js";

export const PAYLOAD_BYTES = 256;

export const SUBJECTS = [
  "queue()",
  "BullMQ backend",
  "BullMQ on Valkey",
  "plainjob on SQLite",
] as const;
export type Subject = (typeof SUBJECTS)[number];

export type ColdCall = "put" | "lock" | "job";

export type Store =
  | { readonly kind: "directory"; readonly dataDir: string; readonly mayHost: boolean }
  | { readonly kind: "cluster"; readonly addresses: string[] }
  | { readonly kind: "sqlite"; readonly folder: string }
  | { readonly kind: "valkey"; readonly port: number };

export interface JobRequest {
  readonly name: keyof JobCalls;
  readonly args: readonly unknown[];
}

/** Reads a monotonic clock that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
