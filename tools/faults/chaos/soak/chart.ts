import type { Point } from "./trend.js";

/** An SVG chart of stacked panels with a shared time axis. */
export interface Chart {
  readonly title: string;
  readonly hours: number;
  readonly panels: readonly Panel[];
  /** Time ranges highlighted across all panels. */
  readonly marks: readonly Mark[];
}

export interface Panel {
  readonly title: string;
  /** A linear axis starts at 0; a logarithmic one steps by powers of ten. */
  readonly scale: "linear" | "logarithmic";
  readonly series: readonly Series[];
}

export interface Series {
  readonly name: string;
  readonly color: string;
  /** Disconnected line segments, such as one per incarnation of a process. */
  readonly lines: readonly (readonly Point[])[];
}

export interface Mark {
  readonly name: string;
  readonly color: string;
  readonly fromH: number;
  readonly untilH: number;
}

const width = 960;
const panelHeight = 150;
const gap = 38;
const left = 62;
const right = 14;
const top = 66;
const bottom = 40;
const plotWidth = width - left - right;
const markWidthMin = 1.5;
const ticksWanted = 4;
const minuteSteps = [1, 2, 5, 10, 15, 30, 60, 120, 240, 480] as const;
const minuteTicksMax = 14;

export function drawChart(chart: Chart): string {
  const height = top + chart.panels.length * (panelHeight + gap) - gap + bottom;
  const x = (atH: number): number => left + (atH / chart.hours) * plotWidth;
  const panels = chart.panels.map((panel, at) =>
    drawPanel(panel, top + at * (panelHeight + gap), x, chart),
  );
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}"`,
    ` height="${height}" font-family="sans-serif" font-size="11" fill="#222">`,
    `<title>${escaped(chart.title)}</title>`,
    `<rect width="${width}" height="${height}" fill="#fff"/>`,
    `<text x="${left}" y="20" font-size="15" font-weight="bold">${escaped(chart.title)}</text>`,
    drawLegend(namesOf(chart.marks), left, 40),
    ...panels,
    `<text x="${left + plotWidth / 2}" y="${height - 8}" text-anchor="middle">minutes</text>`,
    "</svg>",
    "",
  ].join("\n");
}

function drawPanel(panel: Panel, y: number, x: (atH: number) => number, chart: Chart): string {
  const values = panel.series.flatMap(({ lines }) => lines.flat().map(({ value }) => value));
  const axis = panel.scale === "linear" ? linearAxis(values) : logarithmicAxis(values);
  const height = (value: number): number => y + panelHeight * (1 - axis.share(value));
  const marks = chart.marks.map(({ fromH, untilH, color }) => {
    const wide = Math.max(markWidthMin, x(untilH) - x(fromH));
    const place = `x="${fixed(x(fromH))}" y="${y}" width="${fixed(wide)}" height="${panelHeight}"`;
    return `<rect ${place} fill="${color}" fill-opacity="0.4"/>`;
  });
  const rules = axis.ticks.map((tick) => {
    const at = fixed(height(tick));
    const label = `<text x="${left - 6}" y="${at}" dy="4" text-anchor="end">${tick}</text>`;
    return `<path d="M${left} ${at}h${plotWidth}" stroke="#ddd"/>${label}`;
  });
  const minutes = minuteTicks(chart.hours).map((minute) => {
    const at = `x="${fixed(x(minute / 60))}" y="${y + panelHeight + 14}"`;
    return `<text ${at} text-anchor="middle">${minute}</text>`;
  });
  const lines = panel.series.flatMap((series) =>
    series.lines.map((line) => {
      // The charts ship with the manual, so they have whole pixels and no points on a flat stretch.
      const ys = line.map(({ value }) => Math.round(height(value)));
      const places = line
        .map(({ atH }, at) => `${Math.round(x(atH))} ${ys[at]}`)
        .filter((_, at) => ys[at] !== ys[at - 1] || ys[at] !== ys[at + 1]);
      const pen = `fill="none" stroke="${series.color}" stroke-width="1.4"`;
      return `<path d="M${places.join("L")}" ${pen}/>`;
    }),
  );
  return [
    `<text x="${left}" y="${y - 8}" font-weight="bold">${escaped(panel.title)}</text>`,
    drawLegend(panel.series, left + plotWidth / 2, y - 8),
    ...marks,
    ...rules,
    ...minutes,
    ...lines,
    `<path d="M${left} ${y}v${panelHeight}h${plotWidth}" fill="none" stroke="#222"/>`,
  ].join("\n");
}

type Named = Pick<Series, "name" | "color">;

function drawLegend(entries: readonly Named[], x: number, y: number): string {
  const charWidth = 6;
  let at = x;
  return entries
    .map(({ name, color }) => {
      const box = `<rect x="${at}" y="${y - 8}" width="10" height="8" fill="${color}"/>`;
      const text = `<text x="${at + 14}" y="${y}">${escaped(name)}</text>`;
      at += 14 + name.length * charWidth + 14;
      return box + text;
    })
    .join("");
}

function namesOf(marks: readonly Mark[]): readonly Named[] {
  return [...new Map(marks.map(({ name, color }) => [name, { name, color }])).values()];
}

interface Axis {
  readonly ticks: readonly number[];
  /** Maps a value to its relative height, from 0 to 1. */
  readonly share: (value: number) => number;
}

function linearAxis(values: readonly number[]): Axis {
  const most = largest(values);
  const rough = most / ticksWanted;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((size) => size >= rough)!;
  const count = Math.ceil(most / step);
  const ticks = Array.from({ length: count + 1 }, (_, at) => Number((at * step).toPrecision(6)));
  return { ticks, share: (value) => value / (count * step) };
}

function logarithmicAxis(values: readonly number[]): Axis {
  const positive = values.filter((value) => value > 0);
  const least = positive.reduce((a, b) => Math.min(a, b), largest(values));
  const from = Math.floor(Math.log10(least));
  const to = Math.max(from + 1, Math.ceil(Math.log10(largest(values))));
  const ticks = Array.from({ length: to - from + 1 }, (_, at) =>
    Number((10 ** (from + at)).toPrecision(1)),
  );
  return {
    ticks,
    share: (value) => (Math.log10(Math.max(value, 10 ** from)) - from) / (to - from),
  };
}

/** Returns the maximum, or 1 if no value is positive, so that an empty panel still has an axis. */
function largest(values: readonly number[]): number {
  const most = values.reduce((a, b) => Math.max(a, b), 0);
  return most > 0 ? most : 1;
}

function minuteTicks(hours: number): number[] {
  const minutes = hours * 60;
  const step = minuteSteps.find((size) => minutes / size <= minuteTicksMax) ?? 1440;
  return Array.from({ length: Math.floor(minutes / step) + 1 }, (_, at) => at * step);
}

function fixed(value: number): string {
  return String(Math.round(value * 10) / 10);
}

function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
