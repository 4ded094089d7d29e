import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.js";
import type { LoadWindow } from "../load/put-load.js";
import type { Stalls } from "../load/stall-meter.js";

export interface NodeSetup {
  readonly dataDir: string;
  readonly nodeId: number;
  readonly listen?: string;
  /** The address advertised to peers and clients. */
  readonly advertise?: string;
  readonly initialCluster?: string;
  readonly join?: string;
  /** The log is purged in whole segments of this size. */
  readonly segmentBytes?: number;
}

/** Requests to the node's process. Each gets one `NodeAnswer`. */
export type NodeRequest =
  | { readonly kind: "start"; readonly setup: NodeSetup }
  | { readonly kind: "fill"; readonly keys: number; readonly valueBytes: number }
  | ({ readonly kind: "freeze" } & FreezeOptions)
  | { readonly kind: "save" }
  | { readonly kind: "status" }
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

export interface NodeStatus {
  readonly isLeader: boolean;
  readonly term: number;
  readonly roleChanges: number;
  /** Peak RSS since the previous `status` request. */
  readonly rssMax: number;
  readonly logPurges: number;
}

/** The time a joining node took to download its first snapshot, and to serve reads. */
export interface JoinFigures extends Stalls {
  readonly bytes: number;
  readonly transferMs: number;
  readonly servesMs: number;
}

export interface NodeAnswer {
  /** For `start`: the CPU time of all threads until the node served reads. */
  readonly serveCpuMs?: number;
  readonly freeze?: FreezeSample;
  readonly bytes?: number;
  readonly status?: NodeStatus;
  /** For `start`, if the node joined a cluster. */
  readonly join?: JoinFigures;
}

export type NodeProcess = AskedProcess<NodeRequest, NodeAnswer>;

export function nodeProcess(name: string): NodeProcess {
  const program = fileURLToPath(new URL("./node-process.js", import.meta.url));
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
