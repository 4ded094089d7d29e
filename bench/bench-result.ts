import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Measurement } from "./judge/figures.ts";
import { describeCommit, describeMachine, type MachineFacts } from "./machine/describe.ts";
import type { MachineUse } from "./machine/machine-watch.ts";
import type { Table } from "./report/scenario-table.ts";
import type { ScenarioName } from "./scenarios/index.ts";

/** Increment when older result files become unreadable. */
const FORMAT = 1;

export interface ScenarioResult {
  readonly title: string;
  /** The subjects that the others are compared with. */
  readonly references: readonly string[];
  readonly measurements: readonly Measurement[];
  readonly notes: readonly string[];
  readonly seconds: number;
  readonly use: MachineUse;
  /** Reasons to distrust the figures. Empty on a quiet machine. */
  readonly disturbances: readonly string[];
  /** Present if the figures come from another run than the rest of the file. */
  readonly run?: Run;
}

/** The commands that have a table of their own, in the order of the page of all results. */
export const TABLE_NAMES = ["queues", "jobs", "steps", "machines", "redis"] as const;
export type TableName = (typeof TABLE_NAMES)[number];

/** The output of a command that has a table of its own. */
export interface JobsResult
  extends Pick<ScenarioResult, "title" | "notes" | "disturbances" | "run"> {
  readonly table: Table;
}

/** When and where figures were measured. */
export interface Run {
  /** Start time in ISO 8601 format. */
  readonly at: string;
  readonly commit?: string;
  readonly machine: MachineFacts;
}

/** The output of `--json FILE`, from which tables and charts are built. */
export interface BenchResult extends Run, Readonly<Partial<Record<TableName, JobsResult>>> {
  readonly format: number;
  /** True for a `--quick` run, whose figures are meaningless. */
  readonly isQuick: boolean;
  readonly scenarios: Readonly<Partial<Record<ScenarioName, ScenarioResult>>>;
  /** The error message of each failed scenario. */
  readonly failures: Readonly<Partial<Record<ScenarioName, string>>>;
}

/** Adds the format version. */
export function benchResult(result: Omit<BenchResult, "format">): BenchResult {
  return { format: FORMAT, ...result };
}

/** Describes a run that starts now, and has no figures yet. */
export function emptyResult(isQuick: boolean): BenchResult {
  const commit = describeCommit();
  return benchResult({
    at: new Date().toISOString(),
    ...(commit === undefined ? {} : { commit }),
    machine: describeMachine(),
    isQuick,
    scenarios: {},
    failures: {},
  });
}

/** Reads a file written by `--json`. */
export function readBenchResult(path: string): BenchResult {
  const result = JSON.parse(readFileSync(path, "utf8")) as BenchResult;
  if (result.format === FORMAT) return result;
  throw new Error(
    `${path} has format ${result.format}, but this version reads ${FORMAT}; rerun the benchmark`,
  );
}

export function writeBenchResult(path: string, result: BenchResult): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify(result, undefined, 1)}\n`);
}
