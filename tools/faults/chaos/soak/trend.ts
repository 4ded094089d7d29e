/** A measurement and its time in hours. */
export interface Point {
  readonly atH: number;
  readonly value: number;
}

/** Growth per hour, with its 99% confidence interval. */
export interface Growth {
  readonly perHour: number;
  readonly least: number;
  readonly most: number;
}

/**
 * Neighboring points are merged down to this many, so that an event lasting a minute or two counts
 * only once.
 */
const pointsMax = 40;
const pointsMin = 6;
/** The z-score of a two-sided 99% interval. */
const deviations = 2.576;

/**
 * Estimates the trend with Theil-Sen: the median slope over all pairs, which holds up even if
 * almost a third of the points are outliers. The interval uses Sen's rank method. Returns
 * `undefined` for too few points.
 *
 * Points are paired only within their group, so groups may lie at different levels.
 */
export function growthOf(...groups: (readonly Point[])[]): Growth | undefined {
  const total = groups.flat().length;
  if (total < pointsMin) return undefined;
  const slopes: number[] = [];
  let variance = 0;
  for (const points of groups.filter(({ length }) => length > 0)) {
    const some = thinned(points, (pointsMax * points.length) / total);
    const count = some.length;
    for (const [at, a] of some.entries())
      for (const b of some.slice(at + 1)) slopes.push((b.value - a.value) / (b.atH - a.atH));
    variance += (count * (count - 1) * (2 * count + 5)) / 18;
  }
  slopes.sort((a, b) => a - b);
  const spread = deviations * Math.sqrt(variance);
  const rank = (at: number): number => slopes[Math.min(slopes.length - 1, Math.max(0, at))]!;
  return {
    perHour: median(slopes),
    least: rank(Math.floor((slopes.length - spread) / 2)),
    most: rank(Math.ceil((slopes.length + spread) / 2)),
  };
}

/** Returns the median, or NaN for no values. */
export function median(values: readonly number[]): number {
  const sorted = Float64Array.from(values).sort();
  const upper = sorted[sorted.length >> 1] ?? Number.NaN;
  if (sorted.length % 2 === 1) return upper;
  return ((sorted[(sorted.length >> 1) - 1] ?? Number.NaN) + upper) / 2;
}

/** Merges consecutive points by their medians, leaving at most `countMax`. */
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

/** Returns a point for each line that has the value. */
export function pointsOf<Line extends { readonly atS: number }>(
  lines: readonly Line[],
  of: (line: Line) => number | undefined,
): Point[] {
  return lines.flatMap((line) => {
    const value = of(line);
    return value === undefined ? [] : [{ atH: line.atS / 3600, value }];
  });
}

/** Keeps the lowest point of each period. A leak raises those, but a passing peak does not. */
export function lowPoints(points: readonly Point[], periodH: number): Point[] {
  const lowest = new Map<number, Point>();
  for (const point of points) {
    const period = Math.floor(point.atH / periodH);
    if (point.value < (lowest.get(period)?.value ?? Number.POSITIVE_INFINITY))
      lowest.set(period, point);
  }
  return [...lowest.values()];
}
