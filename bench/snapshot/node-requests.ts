import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.ts";
import type { LoadWindow } from "../load/put-load.ts";

/** Requests to the node's process. Each gets one `NodeAnswer`. */
export type NodeRequest =
  | { readonly kind: "start"; readonly dataDir: string }
  | { readonly kind: "fill"; readonly keys: number; readonly valueBytes: number }
  | ({ readonly kind: "freeze" } & FreezeOptions)
  | { readonly kind: "close" };

export interface FreezeOptions {
  readonly callers: number;
  readonly keys: number;
  readonly valueBytes: number;
  /** How long to measure puts before and after a snapshot. */
  readonly quietMs: number;
}

/** The put load before, during and after one snapshot. */
export interface FreezeSample {
  readonly before: LoadWindow;
  readonly during: LoadWindow;
  readonly after: LoadWindow;
  readonly bytes: number;
}

export interface NodeAnswer {
  readonly freeze?: FreezeSample;
}

export type NodeProcess = AskedProcess<NodeRequest, NodeAnswer>;

function nodeProcess(name: string): NodeProcess {
  const program = fileURLToPath(new URL("./node-process.ts", import.meta.url));
  return new AskedProcess(name, program);
}

/** Runs `use` with a fresh node process, and always kills it afterwards. */
export async function withProcess<T>(
  name: string,
  use: (node: NodeProcess) => Promise<T>,
): Promise<T> {
  const node = nodeProcess(name);
  try {
    return await use(node);
  } finally {
    node.kill();
  }
}
