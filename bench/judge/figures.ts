import { millis, rate, whole } from "../report/text.ts";

interface FigureKind {
  readonly title: string;
  readonly better: "more" | "less";
  readonly text: (value: number) => string;
  /** Kept only in the result files, so that tables stay narrow. */
  readonly isHidden?: true;
}

/** The figures that a repetition can report. The first one present is its main figure. */
export const FIGURES = {
  perSecond: { title: "per s", better: "more", text: rate },
  ms: { title: "ms", better: "less", text: millis },
  startMs: { title: "start ms", better: "less", text: whole },
  crashStartMs: { title: "after kill", better: "less", text: whole },
  takeoverMs: { title: "takeover ms", better: "less", text: whole },
  busyTakeoverMs: { title: "during writes", better: "less", text: whole },
  overEmptyMs: { title: "over empty", better: "less", text: whole },
  p50Ms: { title: "p50 ms", better: "less", text: millis },
  p90Ms: { title: "p90 ms", better: "less", text: millis, isHidden: true },
  p99Ms: { title: "p99 ms", better: "less", text: millis },
  p999Ms: { title: "p99.9 ms", better: "less", text: millis },
  maxMs: { title: "max ms", better: "less", text: millis, isHidden: true },
  /** CPU time per operation, across all processes and threads involved. */
  cpuMicros: { title: "CPU µs", better: "less", text: millis },
  /** CPU time per operation of the nodes alone, when the callers run in other processes. */
  nodeCpuMicros: { title: "of it nodes", better: "less", text: millis },
  /** The longest event-loop stall, and how much of it was CPU time. */
  blockMs: { title: "block ms", better: "less", text: millis },
  blockCpuMs: { title: "of it CPU", better: "less", text: millis },
  /** Counted on the serving node's event loop, per operation. */
  wakeUps: { title: "wake-ups", better: "less", text: millis },
  reads: { title: "reads", better: "less", text: millis },
  writes: { title: "writes", better: "less", text: millis },
  mebibytes: { title: "MiB", better: "less", text: whole },
  peakMebibytes: { title: "peak MiB", better: "less", text: whole },
  directoryMebibytes: { title: "directory MiB", better: "less", text: millis },
} as const satisfies Readonly<Record<string, FigureKind>>;

export type FigureName = keyof typeof FIGURES;

export const FIGURE_NAMES = Object.keys(FIGURES) as readonly FigureName[];

/** The figures shown in tables. */
export const TABLE_FIGURES = FIGURE_NAMES.filter((name) => !("isHidden" in FIGURES[name]));

/** The figures of one repetition. */
export type Figures = Readonly<Partial<Record<FigureName, number>>>;

/** All repetitions of one subject. Repetition n ran alongside repetition n of the others. */
export interface Measurement {
  /** The label shared by all compared subjects, such as `put, 1000 callers`. */
  readonly what: string;
  readonly subject: string;
  readonly repetitions: readonly Figures[];
}

/** Returns a figure's values, skipping repetitions that lack it. */
export function valuesOf({ repetitions }: Measurement, figure: FigureName): number[] {
  return repetitions.flatMap((figures) => figures[figure] ?? []);
}

export function mainFigure(measurement: Measurement): FigureName {
  const main = FIGURE_NAMES.find((name) => valuesOf(measurement, name).length > 0);
  if (main === undefined)
    throw new Error(`${measurement.what}, ${measurement.subject}: no figures were recorded`);
  return main;
}
