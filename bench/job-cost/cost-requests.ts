export const KINDS = ["plain", "group", "parent", "onComplete", "result"] as const;
export type Kind = (typeof KINDS)[number];

export const SLOTS = 64;
export const GROUP_JOBS = 10;
export const RESULT_BYTES = 4096;

export type CostRequest =
  | { readonly kind: "open"; readonly dataDir: string }
  /** Adds the jobs, and responds when their ends are stored. */
  | { readonly kind: "run"; readonly jobKind: Kind; readonly count: number }
  /** Fails unless the last run left what it should. This is separate, so that it is not measured. */
  | { readonly kind: "verify" }
  | { readonly kind: "cpu" };
