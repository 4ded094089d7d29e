/** Options of the disk baseline process, passed as JSON on its command line. */
export interface ReferenceOptions {
  readonly name: string;
  /** A scratch file, removed at the end. */
  readonly file: string;
  readonly everyMs: number;
  /** The monotonic start time of the run, in nanoseconds, as a decimal string. */
  readonly startNs: string;
}
