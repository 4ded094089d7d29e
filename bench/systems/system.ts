import type { Load, LoadFigures } from "../load/load.ts";
import type { CountedProcess } from "../machine/kernel-counts.ts";

/** One way of calling a system, measured against the others. */
export interface Subject {
  readonly name: SubjectName;
  takes(load: Load): boolean;
  load(load: Load, durationMs: number): Promise<LoadFigures>;
}

export type SubjectName =
  | "raw limit"
  | "embedded"
  | "embedded, follower"
  | "client"
  | "Go's gRPC"
  | "etcd's client"
  | "etcd, own client"
  | "etcd, etcd3";

/** A system's nodes and the processes that generate load on them. */
export interface System extends AsyncDisposable {
  readonly subjects: readonly Subject[];
  /** The pids of the nodes and load generators. */
  readonly pids: readonly number[];
  /** The pids of the nodes alone, if they differ from the load generators. */
  readonly nodePids?: readonly number[];
  /** The node that served the last load, if any. */
  readonly asked?: CountedProcess | undefined;
}

export interface SystemOptions {
  /** A dedicated empty folder on the disk under test. */
  readonly folder: string;
  readonly nodes: 1 | 3;
  readonly keys: number;
  readonly valueBytes: number;
  /** The size of the log's preallocated segments. */
  readonly segmentBytes: number;
  /** If set, our node and load processes write CPU profiles here. */
  readonly profileDir: string | undefined;
  readonly progress: (line: string) => void;
}
