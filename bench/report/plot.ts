/** One line of a plot. Undefined points are skipped. */
export interface Series {
  readonly name: string;
  readonly points: readonly (number | undefined)[];
}

export interface Plot {
  readonly title: string;
  /** Evenly spaced x-axis labels. */
  readonly ticks: readonly string[];
  readonly xTitle: string;
  readonly yTitle: string;
  readonly yText: (value: number) => string;
  readonly series: readonly Series[];
}

const size = { width: 720, height: 400, left: 70, right: 190, top: 60, bottom: 50 } as const;
const plotWidth = size.width - size.left - size.right;
const plotHeight = size.height - size.top - size.bottom;
/** The Okabe-Ito palette, which is safe for color-blind readers. */
const colors = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000"];

/** Draws an SVG line chart with a logarithmic y-axis. */
export function drawPlot({ title, ticks, xTitle, yTitle, yText, series }: Plot): string {
  const values = series.flatMap(({ points }) => points.filter((value) => value !== undefined));
  const lowest = Math.floor(Math.log10(Math.min(...values)));
  const highest = Math.max(lowest + 1, Math.ceil(Math.log10(Math.max(...values))));
  const x = (at: number) => size.left + ((at + 0.5) * plotWidth) / ticks.length;
  const y = (value: number) =>
    size.top + (plotHeight * (highest - Math.log10(value))) / (highest - lowest);
  const decades = Array.from({ length: highest - lowest + 1 }, (_, n) => 10 ** (lowest + n));
  const middle = size.left + plotWidth / 2;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${size.width} ${size.height}" font-family="sans-serif" font-size="12">`,
    `<title>${escaped(title)}</title>`,
    `<rect width="${size.width}" height="${size.height}" fill="#ffffff"/>`,
    text(size.width / 2, 22, title, 'text-anchor="middle" font-size="15"'),
    ...decades.flatMap((value) => [
      `<line x1="${size.left}" x2="${size.left + plotWidth}" y1="${round(y(value))}" y2="${round(y(value))}" stroke="#dddddd"/>`,
      text(size.left - 8, y(value) + 4, yText(value), 'text-anchor="end"'),
    ]),
    ...ticks.map((tick, at) =>
      text(x(at), size.height - size.bottom + 18, tick, 'text-anchor="middle"'),
    ),
    text(middle, size.height - 10, xTitle, 'text-anchor="middle"'),
    text(size.left - 8, 44, yTitle, 'text-anchor="end"'),
    ...series.flatMap((each, at) => drawSeries(each, at, x, y)),
    "</svg>\n",
  ].join("\n");
}

function drawSeries(
  { name, points }: Series,
  number: number,
  x: (at: number) => number,
  y: (value: number) => number,
): string[] {
  const color = colors[number % colors.length]!;
  const places = points.flatMap((value, at) =>
    value === undefined ? [] : [[round(x(at)), round(y(value))] as const],
  );
  const line = places.map((place) => place.join(",")).join(" ");
  const legendY = size.top + 14 + number * 20;
  const legendX = size.width - size.right + 14;
  return [
    `<polyline points="${line}" fill="none" stroke="${color}" stroke-width="2"/>`,
    ...places.map(([cx, cy]) => `<circle cx="${cx}" cy="${cy}" r="3.5" fill="${color}"/>`),
    `<rect x="${legendX}" y="${legendY - 9}" width="10" height="10" fill="${color}"/>`,
    text(legendX + 16, legendY, name, ""),
  ];
}

function text(x: number, y: number, content: string, attributes: string): string {
  return `<text x="${round(x)}" y="${round(y)}" ${attributes} fill="#222222">${escaped(content)}</text>`;
}

function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}

function round(value: number): number {
  return Math.round(value * 10) / 10;
}
