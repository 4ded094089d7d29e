/** What the process of the reference is told when it is started, as JSON on its command line. */
export interface ReferenceOptions {
  readonly name: string;
  /** Is made, written to, and removed. */
  readonly file: string;
  readonly everyMs: number;
  /** The instant, on the machine's monotonic clock, from which times are counted. Decimal. */
  readonly startNs: string;
}
