import type { Load, LoadFigures } from "../load/load.ts";

/** Where a load process sends its operations. */
export type Target =
  /** A node with the V8 tuning of `d-engine start`. */
  | {
      readonly kind: "member";
      readonly nodeId: number;
      readonly initialCluster: string;
      readonly dataDir: string;
      readonly segmentBytes: number;
      /** Whether to serve the etcd API too. */
      readonly etcd?: boolean;
    }
  | { readonly kind: "client"; readonly endpoints: readonly string[] }
  | { readonly kind: "etcd3"; readonly endpoint: string };

/** Requests to a load process, handled one at a time. `open` must come first. */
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
  | { readonly kind: "leader" }
  | { readonly kind: "close" };

export interface LoadAnswer {
  readonly load?: LoadFigures;
  /** The current leader, once this process knows one that is ready. */
  readonly leaderId?: number;
}
