import type { EngineClient } from "d-engine";
import type { Plan, PlannedJob } from "./plan.ts";

export interface Attempt {
  readonly id: string;
  /** The name of the planned job, if the API carries it beside the data. */
  readonly name?: string;
  readonly data: unknown;
  readonly attempt: number;
  readonly claim: number;
}

export interface StoredJob {
  /** `completed`, `failed`, or the API's word for an unfinished state. */
  readonly state: string;
  readonly data: unknown;
  readonly claims: number;
  readonly result: unknown;
  /** Whether the API reports, in every way that it should, that the result was not stored. */
  readonly isResultDropped: boolean;
  readonly error: string | undefined;
}

export interface ApiSetup {
  readonly plan: Plan;
  readonly client: EngineClient;
  /** Loads a module as a program that has installed the build under test would. */
  readonly load: (specifier: string) => unknown;
  readonly onError: (error: unknown) => void;
}

export interface ApiWorker {
  close(): Promise<void>;
}

/** The interface through which the workload uses `queue()` and BullMQ. */
export interface JobApi {
  /** Whether a rejected `addMany` of up to 1 MiB has added nothing. */
  readonly isBulkAtomic: boolean;
  /** The prefix of the API's keys, and the keys after it that an empty queue may have. */
  readonly keys: { readonly prefix: string; readonly permanent: RegExp };
  configure(): Promise<void>;
  /** Resolves to the job's id. */
  add(job: PlannedJob): Promise<string>;
  addMany(jobs: readonly PlannedJob[]): Promise<string[]>;
  work(slots: number, handler: (attempt: Attempt) => Promise<unknown>): ApiWorker;
  get(id: string): Promise<StoredJob | undefined>;
  countUnfinished(): Promise<number>;
  removeFinished(): Promise<void>;
}
