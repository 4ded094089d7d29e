import type { Measurement } from "../judge/figures.ts";

/** A scenario's inputs. Scenario-specific sizes are in `scale`. */
export interface ScenarioContext {
  /** An empty folder on the disk under test. */
  readonly folder: string;
  readonly scale: Scale;
  readonly repetitions: number;
  /** The duration of one repetition for one subject. */
  readonly durationMs: number;
  /** The caller counts to compare. */
  readonly callers: readonly number[];
  readonly valueBytes: number;
  readonly profileDir: string | undefined;
  readonly compare: Comparisons;
  readonly progress: (line: string) => void;
}

/** The other systems to measure alongside ours. */
export interface Comparisons {
  readonly etcd: boolean;
  /** The path of the compiled Go load generator. If unset, it is built from source. */
  readonly etcdLoad: string | undefined;
  readonly valkey: boolean;
  readonly sqlite: boolean;
  /** The absolute path of another built checkout of d-engine. */
  readonly baseline: string | undefined;
}

/** Workload sizes. */
export interface Scale {
  /** Key counts for a single node and for three nodes. */
  readonly keys: number;
  readonly clusterKeys: number;
  /** The number of watchers on a single key. */
  readonly eventWatchers: number;
  readonly growthKeys: readonly number[];
  /** The log segment size. */
  readonly segmentBytes: number;
  /** The two largest stores of `size-start`, and the fraction of them that the peers get. */
  readonly gigabytes: number;
  readonly millionKeys: number;
  readonly peerShare: number;
}

/** A scenario's measurements and explanatory notes. */
export interface Measured {
  /** The subjects that the others are compared with. */
  readonly references: readonly string[];
  readonly measurements: readonly Measurement[];
  readonly notes?: readonly string[];
}

export interface Scenario {
  readonly title: string;
  /** A short description of the baseline, for the help text. */
  readonly beside: string;
  run(context: ScenarioContext): Promise<Measured>;
}
