/** No span is drawn shorter than it is, up to this length. */
const exactMs = 1_000;

/**
 * Places `times` on an axis from 0 to 100. A span between two of them that is far longer than most is
 * shortened, or a wait of a day would leave no room for the steps around it.
 */
export function timeAxis(times: readonly number[]) {
  const sorted = [...new Set(times)].sort((a, b) => a - b);
  const spans = sorted.slice(1).map((time, at) => time - sorted[at]!);
  const usual = [...spans].sort((a, b) => a - b)[Math.floor(0.75 * (spans.length - 1))] ?? 0;
  const longest = Math.max(exactMs, 3 * usual);
  const offsets = new Map([[sorted[0], 0]]);
  let length = 0;
  for (const [at, span] of spans.entries()) {
    length += Math.min(span, longest);
    offsets.set(sorted[at + 1], length);
  }
  return {
    isShortened: spans.some((span) => span > longest),
    /** `time` must be one of `times`. */
    percentOf: (time: number): number => (100 * offsets.get(time)!) / Math.max(1, length),
  };
}
