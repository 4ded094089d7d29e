import type { KeyRange, RangeOptions } from "../../../client/api/kv/range.ts";
import type { Span } from "../../store/queue-keys.ts";
import type { InspectedState } from "../queue-inspector.ts";
import type { Failure } from "./failure-kind.ts";

/** A job in an index. */
export interface SourceEntry {
  readonly id: string;
  /** The cursor after the job. It ends as the job's index key does. */
  readonly cursor: string;
  /** The size of the job's data and result, or an estimate if the index does not say. */
  readonly bytes: number;
}

/** The parts of a job's record that a scan needs. */
export interface ScannedJob {
  readonly state: InspectedState;
  readonly group: string | undefined;
  readonly isBackingOff: boolean;
  /** Empty unless the job has failed or backs off. Each step that backs off has its own. */
  readonly failures: readonly Failure[];
  /** The number of bytes that were read for it. */
  readonly bytes: number;
}

/** Either kind of queue, as the scans read it. The lists by id have `undefined` for a missing job. */
export interface JobSource<State extends InspectedState = InspectedState> {
  /** The index keys of the delayed jobs that may be backing off. */
  readonly delayed: readonly Span[];
  /** The prefix of the keys that hold the data of the jobs. */
  readonly dataPrefix: string;
  /** How many records one response is sure to hold. */
  readonly recordsPerRead: number;
  range(span: Span, options: RangeOptions): Promise<KeyRange>;
  idOfEntry(value: Uint8Array): string;
  idOfData(keyEnd: string): string;
  /** Returns the jobs after a cursor, in the order of `list`. `count` ignores the limit. */
  page(
    state: State | "delayed" | "failed",
    after: string | undefined,
    limit: number,
  ): Promise<{ readonly entries: readonly SourceEntry[]; readonly count: number }>;
  records(ids: readonly string[]): Promise<(ScannedJob | undefined)[]>;
  data(ids: readonly string[]): Promise<(Uint8Array | undefined)[]>;
}

/** The jobs that a scan has chosen. `next` is set unless it has reached the end. */
export interface Matches {
  readonly entries: readonly SourceEntry[];
  readonly next: string | undefined;
}
