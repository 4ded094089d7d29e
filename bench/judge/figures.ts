import { millis, rate, times, whole } from "../report/text.js";

interface FigureKind {
  readonly title: string;
  readonly better: "more" | "less";
  readonly text: (value: number) => string;
  /** For plots alone: a table would grow too wide. */
  readonly isPlotted?: true;
}

/** What a repetition can tell. The first of these that it has is its main figure. */
export const FIGURES = {
  perSecond: { title: "per s", better: "more", text: rate },
  timeouts: { title: "election timeouts", better: "less", text: times },
  ms: { title: "ms", better: "less", text: millis },
  p50Ms: { title: "p50 ms", better: "less", text: millis },
  p90Ms: { title: "p90 ms", better: "less", text: millis, isPlotted: true },
  p99Ms: { title: "p99 ms", better: "less", text: millis },
  p999Ms: { title: "p99.9 ms", better: "less", text: millis },
  maxMs: { title: "max ms", better: "less", text: millis, isPlotted: true },
  /** Of one operation, all processes and threads that take part. */
  cpuMicros: { title: "CPU µs", better: "less", text: millis },
  /** The same of the nodes alone, where their callers are other processes. */
  nodeCpuMicros: { title: "of it nodes", better: "less", text: millis },
  cpuMs: { title: "CPU ms", better: "less", text: millis },
  /** The longest time that the event loop had no turn, and how much of it the thread worked. */
  blockMs: { title: "block ms", better: "less", text: millis },
  blockCpuMs: { title: "of it CPU", better: "less", text: millis },
  /** Of the event loop of the node that is asked: for each operation, or each idle second. */
  wakeUps: { title: "wake-ups", better: "less", text: millis },
  reads: { title: "reads", better: "less", text: millis },
  writes: { title: "writes", better: "less", text: millis },
  mebibytes: { title: "MiB", better: "less", text: whole },
} as const satisfies Readonly<Record<string, FigureKind>>;

export type FigureName = keyof typeof FIGURES;

export const FIGURE_NAMES = Object.keys(FIGURES) as readonly FigureName[];

/** Those that tables show. */
export const TABLE_FIGURES = FIGURE_NAMES.filter((name) => !("isPlotted" in FIGURES[name]));

/** Of one repetition. */
export type Figures = Readonly<Partial<Record<FigureName, number>>>;

/** What one subject did, over all repetitions; the n-th ran beside the n-th of the others. */
export interface Measurement {
  /** The same words for every subject that it is compared with: `put, 1000 callers`. */
  readonly what: string;
  readonly subject: string;
  readonly repetitions: readonly Figures[];
}

/** The values of one figure, without the repetitions that do not have it. */
export function valuesOf({ repetitions }: Measurement, figure: FigureName): number[] {
  return repetitions.flatMap((figures) => figures[figure] ?? []);
}

/** The figure that a measurement is about. */
export function mainFigure(measurement: Measurement): FigureName {
  const main = FIGURE_NAMES.find((name) => valuesOf(measurement, name).length > 0);
  if (main === undefined) throw new Error(`${measurement.what}, ${measurement.subject}: no figure`);
  return main;
}
