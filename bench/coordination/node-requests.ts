import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.ts";
import type { LoadWindow } from "../load/put-load.ts";

/** Requests to the node's process. Each gets one `NodeAnswer`. */
export type NodeRequest =
  | ({ readonly kind: "start" } & NodeSetup)
  | ({ readonly kind: "puts" } & PutOptions)
  | { readonly kind: "close" };

export interface NodeSetup {
  readonly dataDir: string;
  /** The number of keys to prefill and then overwrite. */
  readonly keys: number;
  readonly valueBytes: number;
}

export interface PutOptions {
  readonly callers: number;
  readonly durationMs: number;
}

export interface NodeAnswer {
  readonly load?: LoadWindow;
}

export type NodeProcess = AskedProcess<NodeRequest, NodeAnswer>;

/** Runs `use` with a fresh node, and always kills its process afterwards. */
export async function withNode<T>(
  setup: NodeSetup,
  use: (node: NodeProcess) => Promise<T>,
): Promise<T> {
  const program = fileURLToPath(new URL("./node-process.ts", import.meta.url));
  const args = ["--expose-gc", "--max-old-space-size=8192"];
  const node: NodeProcess = new AskedProcess("node", program, args);
  try {
    await node.ask({ kind: "start", ...setup });
    const result = await use(node);
    await node.ask({ kind: "close" });
    return result;
  } finally {
    node.kill();
  }
}
