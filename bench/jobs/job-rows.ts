import { median, spread } from "../judge/statistics.ts";
import { percent } from "../report/text.ts";
import type { JobLoad } from "./bench-queue.ts";
import type { Subject } from "./subjects.ts";

/** A number of worker processes, and how many jobs each runs at a time. */
export interface Shape {
  readonly processes: number;
  readonly slots: number;
}

export interface JobContext {
  /** An empty folder on the disk under test. */
  readonly folder: string;
  readonly subjects: readonly Subject[];
  /** The checkout that the subject `baseline` runs. */
  readonly baseline: string | undefined;
  /** Default: `plain`. */
  readonly load?: JobLoad;
  /** A smoke test is small, and is not warmed up. */
  readonly isQuick: boolean;
  readonly repetitions: number;
  /** The approximate duration of one repetition for one subject. */
  readonly durationMs: number;
  readonly shapes: readonly Shape[];
  readonly profileDir: string | undefined;
  readonly progress: (line: string) => void;
}

/** One line of the result table. */
export interface JobRow {
  readonly what: string;
  readonly figures: Partial<Record<Subject, string>>;
  readonly target: string;
}

export type Measure = (context: JobContext) => Promise<readonly JobRow[]>;

/** Formats the median of the repetitions and their spread. */
export function summary(values: readonly number[], format: (value: number) => string): string {
  const middle = format(median(values));
  return values.length === 1 ? middle : `${middle} ±${percent(spread(values))}`;
}

/** Returns the median ratio of figures from the same repetition. */
export function medianRatio(values: readonly number[], references: readonly number[]): number {
  return median(values.map((value, at) => value / references[at]!));
}

export function counted(count: number): string {
  return count.toLocaleString("en");
}
