import type { ExitCode } from "./exit-codes.ts";

/**
 * Runs a command, reports any failure and records the exit code. `effect` says whether the command
 * writes, in which case its outcome can be unknown; `serves` means that it runs a node.
 */
export type Finish = (
  effect: "reads" | "writes" | "serves",
  options: { readonly json: boolean },
  work: () => Promise<ExitCode>,
) => Promise<void>;
