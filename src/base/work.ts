/** Kinds of work that grow with load, named in log lines about slow event-loop iterations. */
export const WORK_KINDS = [
  "reading keys",
  "applying commands",
  "telling watches",
  "encoding answers",
  "reading the log",
  "making a snapshot",
  "loading a snapshot",
] as const;

export type WorkKind = (typeof WORK_KINDS)[number];

/** The number of steps for each kind of work. */
export type WorkDone = Readonly<Record<WorkKind, number>>;

let steps = 0;
const done = Object.fromEntries(WORK_KINDS.map((kind) => [kind, 0])) as Record<WorkKind, number>;

/**
 * Records work just done in this thread. A step takes about a microsecond: one key, event or entry
 * visited, or one KiB copied or encoded. Call this once per loop rather than per iteration.
 */
export function countWork(kind: WorkKind, count: number): void {
  done[kind] += count;
  steps += count;
}

/** The total number of steps done in this thread. */
export function stepsDone(): number {
  return steps;
}

/** All work counted in this thread. Unlike timings, step counts are comparable between runs. */
export function workDone(): WorkDone {
  return { ...done };
}

/** The work done since `before`, largest share first, omitting kinds with none. */
export function workSince(before: WorkDone): readonly (readonly [WorkKind, number])[] {
  return WORK_KINDS.map((kind) => [kind, done[kind] - before[kind]] as const)
    .filter(([, steps]) => steps > 0)
    .sort(([, one], [, other]) => other - one);
}
