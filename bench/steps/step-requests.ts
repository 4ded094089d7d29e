import type { OpenWorkflowStore } from "../peers/openworkflow.ts";

export const SLOTS = 64;
export const STEPS_PER_JOB = 10;
export const RESULT_BYTES = 256;

export type StepTarget =
  | { readonly kind: "d-engine"; readonly folder: string }
  | { readonly kind: "dbos"; readonly url: string }
  | { readonly kind: "openworkflow"; readonly store: OpenWorkflowStore };

export interface StepRunner {
  /** Starts a job, and waits until its end is stored. */
  runJob(): Promise<unknown>;
  /** Wraps each load, for a product whose worker must not run between loads. */
  around?(load: () => Promise<number>): Promise<number>;
}

export type StepRequest =
  | { readonly kind: "open"; readonly target: StepTarget }
  /** Responds with the steps per second. */
  | { readonly kind: "load"; readonly callers: number; readonly durationMs: number }
  /** Starts a worker, and responds once this many jobs sleep. */
  | { readonly kind: "sleep"; readonly jobs: number }
  | { readonly kind: "revision" };
