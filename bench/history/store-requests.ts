import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.js";

/** Requests to the store's process. Each gets one `StoreAnswer`. */
export type StoreRequest =
  | { readonly kind: "fill"; readonly setup: StoreSetup }
  | { readonly kind: "puts"; readonly count: number }
  | { readonly kind: "memory" };

export interface StoreSetup {
  readonly keys: number;
  readonly valueBytes: number;
  /** True keeps history up to its limits; false compacts it away regularly. */
  readonly history: boolean;
}

/** The cost of applying one put, including garbage collector threads. */
export interface ApplyCost {
  readonly nanos: number;
  readonly cpuNanos: number;
}

/** Memory per history event, including its key and value. */
export interface EventMemory {
  readonly events: number;
  readonly heapBytes: number;
  /** Off-heap memory. */
  readonly arrayBytes: number;
}

export interface StoreAnswer {
  readonly cost?: ApplyCost;
  readonly memory?: EventMemory;
}

export type StoreProcess = AskedProcess<StoreRequest, StoreAnswer>;

export function storeProcess(name: string): StoreProcess {
  const program = fileURLToPath(new URL("./store-process.js", import.meta.url));
  return new AskedProcess(name, program, ["--expose-gc", "--max-old-space-size=8192"]);
}
