import type UPlot from "uplot/dist/uPlot.js";
import type { Sample } from "../src/api-types.js";
import { element, update } from "./element.js";
import { bytes, count, duration, roughly } from "./format.js";

declare const uPlot: typeof UPlot;

type Line = readonly [name: string, read: (sample: Sample) => number | null];

interface ChartSpec {
  readonly title: string;
  readonly unit: (value: number) => string;
  /** Minimum extent of the y axis, so that noise does not look like a spike. */
  readonly least: number;
  /** Axis tick increments, for units that do not step in multiples of 10, 20 and 50. */
  readonly steps?: number[];
  readonly lines: readonly Line[];
}

const CHARTS: readonly ChartSpec[] = [
  {
    title: "Operations per second",
    unit: roughly,
    least: 10,
    lines: [
      ["applied", ({ applied }) => applied],
      ["written here", ({ writes }) => writes],
      ["read here", ({ reads }) => reads],
    ],
  },
  {
    title: "Latency",
    unit: duration,
    least: 5,
    lines: [
      ["commit p50", ({ commitP50 }) => commitP50],
      ["commit p99", ({ commitP99 }) => commitP99],
      ["sync p99", ({ syncP99 }) => syncP99],
    ],
  },
  {
    title: "Lag in entries",
    unit: count,
    least: 10,
    lines: [
      ["slowest member", ({ memberLag }) => memberLag],
      ["not applied here", ({ applyLag }) => applyLag],
    ],
  },
  {
    title: "Memory",
    unit: bytes,
    least: 64 * 1024 * 1024,
    steps: Array.from({ length: 24 }, (_, power) => 2 ** (power + 20)),
    lines: [
      ["process", ({ residentBytes }) => residentBytes],
      ["heap", ({ heapBytes }) => heapBytes],
    ],
  },
  {
    title: "Event loop delay",
    unit: duration,
    least: 10,
    lines: [
      ["median", ({ loopP50 }) => loopP50],
      ["longest", ({ loopMax }) => loopMax],
    ],
  },
];

const height = 150;
/** Minimum extent of the time axis. Longer histories are scaled to fill the chart. */
const spanSecondsMin = 60;

interface Plot {
  readonly chart: UPlot;
  readonly legend: HTMLElement;
}

/** The node's charts, drawn with uPlot and resized with the page. */
export class Charts {
  readonly #area: HTMLElement;
  readonly #resized: ResizeObserver;
  readonly #scheme = matchMedia("(prefers-color-scheme: dark)");
  readonly #rebuild = (): void => this.#build();
  #plots: Plot[] = [];
  #samples: readonly Sample[] = [];

  constructor(area: HTMLElement) {
    this.#area = area;
    this.#resized = new ResizeObserver(() => {
      for (const { chart, legend } of this.#plots) {
        const width = legend.clientWidth;
        if (width > 0 && width !== chart.width) chart.setSize({ width, height });
      }
    });
    this.#scheme.addEventListener("change", this.#rebuild);
  }

  show(samples: readonly Sample[]): void {
    this.#samples = samples;
    if (this.#plots.length === 0) return this.#build();
    for (const [at, { chart }] of this.#plots.entries()) {
      chart.setData(dataOf(CHARTS[at], samples));
      this.#updateLegend(at);
    }
  }

  close(): void {
    this.#resized.disconnect();
    this.#scheme.removeEventListener("change", this.#rebuild);
    for (const { chart } of this.#plots) chart.destroy();
  }

  #build(): void {
    this.close();
    this.#scheme.addEventListener("change", this.#rebuild);
    this.#area.replaceChildren();
    this.#plots = CHARTS.map((spec, at) => {
      const legend = element("p", { class: "legend" });
      const box = element("figure", {}, element("figcaption", {}, spec.title), legend);
      this.#area.append(box);
      const options = optionsOf(spec, Math.max(200, legend.clientWidth), () =>
        this.#updateLegend(at),
      );
      this.#resized.observe(box);
      return { chart: new uPlot(options, dataOf(spec, this.#samples), box), legend };
    });
    for (const at of CHARTS.keys()) this.#updateLegend(at);
  }

  /** Updates the legend with the values under the pointer, or else the latest ones. */
  #updateLegend(at: number): void {
    const plot = this.#plots[at];
    const spec = CHARTS[at];
    if (plot === undefined || spec === undefined) return;
    const pointed = plot.chart.cursor.idx ?? undefined;
    const sample = this.#samples.at(pointed ?? -1);
    const lines = spec.lines.map(([name, read], line) => {
      const value = sample === undefined ? null : read(sample);
      const text = element("b", {}, value === null ? "–" : spec.unit(value));
      return element("span", { class: `line-${line + 1}` }, `${name} `, text);
    });
    const time = pointed === undefined || sample === undefined ? "" : clock(sample.at, true);
    update(plot.legend, ...lines, element("time", {}, time));
  }
}

/** Formats tick labels, with seconds if the ticks are less than a minute apart. */
function timesOf(ticks: readonly number[]): string[] {
  const [first = 0, second = Number.POSITIVE_INFINITY] = ticks;
  return ticks.map((at) => clock(at, second - first < 60));
}

function clock(at: number, seconds = false): string {
  return new Date(at * 1_000).toLocaleTimeString("en-GB").slice(0, seconds ? 8 : 5);
}

function dataOf(chart: ChartSpec | undefined, samples: readonly Sample[]): UPlot.AlignedData {
  const lines = chart?.lines ?? [];
  return [samples.map(({ at }) => at), ...lines.map(([, read]) => samples.map(read))];
}

function optionsOf(
  { unit, least, steps, lines }: ChartSpec,
  width: number,
  pointed: () => void,
): UPlot.Options {
  const style = getComputedStyle(document.documentElement);
  const color = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: color("--quiet"),
    grid: { stroke: color("--line"), width: 1 },
    ticks: { show: false },
    font: "11px system-ui, sans-serif",
  };
  return {
    width,
    height,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [pointed] },
    scales: {
      x: { range: (_, min, max) => [Math.min(min, max - spanSecondsMin), max] },
      y: { range: (_, __, max) => [0, Math.max(least, (max ?? 0) * 1.1)] },
    },
    axes: [
      { ...axis, space: 70, size: 24, values: (_, ticks) => timesOf(ticks) },
      {
        ...axis,
        size: 62,
        space: 28,
        values: (_, ticks) => ticks.map(unit),
        ...(steps === undefined ? {} : { incrs: steps }),
      },
    ],
    series: [
      {},
      ...lines.map((_, at) => ({
        stroke: color(`--chart-${at + 1}`),
        width: 1.5,
        points: { show: false },
      })),
    ],
  };
}
