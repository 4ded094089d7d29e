/** A moment on two clocks: the monotonic one that all processes share, and Unix time. */
export interface Moment {
  readonly ms: number;
  readonly wallMs: number;
}

/** An acknowledged write, which has created `revision`. */
export interface Write {
  readonly kind: "write";
  readonly revision: number;
  readonly sent: Moment;
  readonly acknowledged: Moment;
}

/** The status of the host or leader. */
export interface Sample {
  readonly kind: "sample";
  readonly term: number;
  readonly lagMs: number | undefined;
  /** The node has measured the lag between these two times. */
  readonly askedMs: number;
  readonly receivedMs: number;
}

/** One line of a member's output. */
export type Report = Write | Sample | { readonly kind: "started" | "idle" | "job" };

/** The reports of all processes in a round. */
export class History {
  readonly writes: Write[] = [];
  readonly samples: Sample[] = [];
  jobs = 0;

  add(report: Report): void {
    if (report.kind === "write") this.writes.push(report);
    if (report.kind === "sample") this.samples.push(report);
    if (report.kind === "job") this.jobs++;
  }
}

/** The target has every write that was acknowledged before this time, if the sample is true. */
export function savedBeforeMs({ askedMs, lagMs }: Sample): number {
  return lagMs === undefined ? Number.NEGATIVE_INFINITY : askedMs - lagMs;
}
