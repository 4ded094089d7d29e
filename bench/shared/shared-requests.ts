import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.ts";

export type SharedRequest =
  /** Opens the shared directory. With `listen`, also serves remote clients. */
  | { readonly kind: "start"; readonly dataDir: string; readonly listen?: string }
  | { readonly kind: "fill"; readonly keys: number; readonly valueBytes: number }
  /** Makes sequential calls, over the network if `address` is set. */
  | {
      readonly kind: "call";
      readonly operation: "put" | "get";
      readonly durationMs: number;
      readonly valueBytes: number;
      readonly address?: string;
    }
  /** Responds once this process has become the elected leader. */
  | { readonly kind: "lead" };

export interface SharedAnswer {
  readonly isHost: boolean;
  /** The median call duration. */
  readonly ms: number;
}

export type SharedProcess = AskedProcess<SharedRequest, SharedAnswer>;

export function sharedProcess(name: string): SharedProcess {
  const program = fileURLToPath(new URL("./shared-process.ts", import.meta.url));
  return new AskedProcess(name, program);
}
