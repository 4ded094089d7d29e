import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.js";

export type SharedRequest =
  /** Opens the directory with others; `listen`: for callers over the network as well. */
  | { readonly kind: "start"; readonly dataDir: string; readonly listen?: string }
  | { readonly kind: "fill"; readonly keys: number; readonly valueBytes: number }
  /** One call after the other. `address`: over the network, to the node there. */
  | {
      readonly kind: "call";
      readonly operation: "put" | "get";
      readonly durationMs: number;
      readonly valueBytes: number;
      readonly address?: string;
    }
  /** Puts with and without the check before an acknowledgment. */
  | { readonly kind: "check"; readonly durationMs: number; readonly valueBytes: number }
  /** Answered when the work of a leader begins here. */
  | { readonly kind: "lead" };

export interface SharedAnswer {
  readonly isHost: boolean;
  /** The median of all calls. */
  readonly ms: number;
  /** For `check`: the median of the puts without the check. */
  readonly uncheckedMs?: number;
}

export type SharedProcess = AskedProcess<SharedRequest, SharedAnswer>;

export function sharedProcess(name: string): SharedProcess {
  const program = fileURLToPath(new URL("./shared-process.js", import.meta.url));
  return new AskedProcess(name, program);
}
