import type { Load, LoadFigures } from "../load/load.js";
import type { CountedProcess } from "../machine/kernel-counts.js";

/** One way into a system, which is measured beside others. */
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
  | "etcd, etcd3"
  | "antietcd, durable"
  | "antietcd, in memory";

/** The nodes of a system and the processes that put load on them. */
export interface System extends AsyncDisposable {
  readonly subjects: readonly Subject[];
  /** Of the nodes and of what puts load on them. */
  readonly pids: readonly number[];
  /** Of the nodes alone, where there are any besides what puts load on them. */
  readonly nodePids?: readonly number[];
  /** The node that was asked last, where there is one. */
  readonly asked?: CountedProcess | undefined;
}

export interface SystemOptions {
  /** An empty folder of its own, on the disk that is to be measured. */
  readonly folder: string;
  readonly nodes: 1 | 3;
  readonly keys: number;
  readonly valueBytes: number;
  /** Of the log, which is prepared before anything is measured. */
  readonly segmentBytes: number;
  /** Where a CPU profile of every node and load process of ours goes; none without. */
  readonly profileDir: string | undefined;
  readonly progress: (line: string) => void;
}
