import type { Load, LoadFigures } from "../load/load.ts";
import type { CountedProcess } from "../machine/kernel-counts.ts";

/** The client that calls d-engine, or etcd with its client. */
export type SubjectName = "client" | "etcd's client" | "etcd, own client";

/** A system's nodes and the processes that generate load on them. */
export interface System extends AsyncDisposable {
  readonly subject: SubjectName;
  load(load: Load, durationMs: number): Promise<LoadFigures>;
  /** The pids of the nodes and load generators. */
  readonly pids: readonly number[];
  /** The pids of the nodes alone. */
  readonly nodePids: readonly number[];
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
