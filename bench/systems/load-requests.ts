import type { Load, LoadFigures } from "../load/load.js";
import type { PhaseCosts } from "../phases/phase-costs.js";

/** Where a load process sends its operations. */
export type Target =
  /** The least that a durable store has to do, without an engine, in the process. */
  | { readonly kind: "raw"; readonly folder: string; readonly segmentBytes: number }
  /** An embedded engine: a node of its own, or one of `initialCluster`. */
  | {
      readonly kind: "member";
      readonly nodeId: number;
      readonly initialCluster?: string;
      readonly dataDir: string;
      readonly segmentBytes: number;
      /** Whether it speaks etcd's API, too. */
      readonly etcd?: boolean;
      /** Whether all callers are elsewhere, so that its process is tuned as by `d-engine start`. */
      readonly isServer?: boolean;
    }
  | { readonly kind: "client"; readonly endpoints: readonly string[] }
  | { readonly kind: "etcd3"; readonly endpoint: string }
  /** In the process; without a file it keeps everything in memory alone. */
  | { readonly kind: "antietcd"; readonly file?: string };

/** What a load process is asked, one after the other; `open` comes first. */
export type LoadRequest =
  | {
      readonly kind: "open";
      readonly target: Target;
      readonly keys: number;
      readonly valueBytes: number;
    }
  /** Puts every key once. */
  | { readonly kind: "fill" }
  | { readonly kind: "load"; readonly load: Load; readonly durationMs: number }
  /** Says where the CPU time of a load went, instead of how fast it was. */
  | { readonly kind: "phases"; readonly load: Load; readonly durationMs: number }
  | { readonly kind: "leader" }
  | { readonly kind: "close" };

export interface LoadAnswer {
  readonly load?: LoadFigures;
  readonly phases?: PhaseCosts;
  /** The leader that this process knows of, once there is one that can serve. */
  readonly leaderId?: number;
}
