/** One measurement: when, in hours, and what. */
export interface Point {
  readonly atH: number;
  readonly value: number;
}

/** How fast something grows in an hour, and between which bounds that lies in 99 of 100 cases. */
export interface Growth {
  readonly perHour: number;
  readonly least: number;
  readonly most: number;
}

/**
 * Neighbours are put together until there are no more points than this: what lasts for a minute or two
 * is one event, and does not count as many.
 */
const pointsMax = 40;
const pointsMin = 6;
/** Of the normal distribution, for 99 of 100. */
const deviations = 2.576;

/**
 * The trend after Theil and Sen: the median slope of all pairs, which outliers do not move up to almost
 * a third of all points; its bounds by ranks, after Sen and Kendall. `undefined` for too few points.
 */
export function growthOf(points: readonly Point[]): Growth | undefined {
  const some = thinned(points, pointsMax);
  const count = some.length;
  if (count < pointsMin) return undefined;
  const slopes = some.flatMap((a, at) =>
    some.slice(at + 1).map((b) => (b.value - a.value) / (b.atH - a.atH)),
  );
  slopes.sort((a, b) => a - b);
  const spread = deviations * Math.sqrt((count * (count - 1) * (2 * count + 5)) / 18);
  const rank = (at: number): number => slopes[Math.min(slopes.length - 1, Math.max(0, at))]!;
  return {
    perHour: median(slopes),
    least: rank(Math.floor((slopes.length - spread) / 2)),
    most: rank(Math.ceil((slopes.length + spread) / 2)),
  };
}

/** The middle value, or the mean of the two in the middle; NaN for none. */
export function median(values: readonly number[]): number {
  const sorted = Float64Array.from(values).sort();
  const upper = sorted[sorted.length >> 1] ?? Number.NaN;
  if (sorted.length % 2 === 1) return upper;
  return ((sorted[(sorted.length >> 1) - 1] ?? Number.NaN) + upper) / 2;
}

/** Neighbours in time, put together by their medians until there are few enough. */
export function thinned(points: readonly Point[], countMax: number): readonly Point[] {
  const size = Math.ceil(points.length / countMax);
  if (size <= 1) return points;
  return Array.from({ length: Math.ceil(points.length / size) }, (_, at) => {
    const group = points.slice(at * size, (at + 1) * size);
    return {
      atH: median(group.map(({ atH }) => atH)),
      value: median(group.map(({ value }) => value)),
    };
  });
}
