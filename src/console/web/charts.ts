import type UPlot from "uplot/dist/uPlot.js";
import { element, update } from "./element.ts";

declare const uPlot: typeof UPlot;

/** A point in time, in Unix seconds. */
interface Timed {
  readonly at: number;
}

type Line<Sample> = readonly [name: string, read: (sample: Sample) => number | null];

export interface ChartSpec<Sample> {
  readonly title: string;
  readonly unit: (value: number) => string;
  /** Minimum extent of the y axis, so that noise does not look like a spike. */
  readonly least: number;
  /** Axis tick increments, for units that do not step in multiples of 10, 20 and 50. */
  readonly steps?: number[];
  readonly lines: readonly Line<Sample>[];
  /** Draws a bar per sample. The class selects the colors. */
  readonly barsClass?: string;
  /** Sums up a line for the legend, which otherwise shows its latest value. */
  readonly overall?: { readonly label: string; of(values: readonly number[]): number };
}

const height = 150;
/** Minimum extent of the time axis. Longer histories are scaled to fill the chart. */
const spanSecondsMin = 60;
const barSeconds = 60;

interface Plot {
  readonly chart: UPlot;
  readonly legend: HTMLElement;
}

/** Charts over time, drawn with uPlot and resized with the page. */
export class Charts<Sample extends Timed> {
  readonly #specs: readonly ChartSpec<Sample>[];
  readonly #area: HTMLElement;
  readonly #resized: ResizeObserver;
  readonly #scheme = matchMedia("(prefers-color-scheme: dark)");
  readonly #rebuild = (): void => this.#build();
  #plots: Plot[] = [];
  #samples: readonly Sample[] = [];

  constructor(area: HTMLElement, specs: readonly ChartSpec<Sample>[]) {
    this.#specs = specs;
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
    // The colors come from the style sheet, which applies only to elements in the document.
    if (!this.#area.isConnected) return;
    if (this.#plots.length === 0) return this.#build();
    for (const [at, { chart }] of this.#plots.entries()) {
      chart.setData(dataOf(this.#specs[at], samples));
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
    this.#plots = this.#specs.map((spec, at) => {
      const legend = element("p", { class: "legend" });
      const box = element(
        "figure",
        { class: spec.barsClass },
        element("figcaption", {}, spec.title),
        legend,
      );
      this.#area.append(box);
      const options = optionsOf(spec, box, Math.max(200, legend.clientWidth), () =>
        this.#updateLegend(at),
      );
      this.#resized.observe(box);
      return { chart: new uPlot(options, dataOf(spec, this.#samples), box), legend };
    });
    for (const at of this.#specs.keys()) this.#updateLegend(at);
  }

  /** Updates the legend with the values under the pointer, or else the latest ones. */
  #updateLegend(at: number): void {
    const plot = this.#plots[at];
    const spec = this.#specs[at];
    if (plot === undefined || spec === undefined) return;
    const pointed = plot.chart.cursor.idx ?? undefined;
    const sample = this.#samples.at(pointed ?? -1);
    const overall = pointed === undefined ? spec.overall : undefined;
    const lines = spec.lines.map(([name, read], line) => {
      const known = overall && this.#samples.flatMap((one) => read(one) ?? []);
      const latest = sample === undefined ? null : read(sample);
      const value = overall && known?.length ? overall.of(known) : latest;
      const text = element("b", {}, value === null ? "–" : spec.unit(value));
      return element("span", { class: `line-${line + 1}` }, `${name} `, text);
    });
    const time = pointed === undefined || sample === undefined ? "" : clock(sample.at, true);
    update(plot.legend, ...lines, element("time", {}, overall?.label ?? time));
  }
}

/** Formats tick labels, with seconds if the ticks are less than a minute apart. */
function timesOf(ticks: readonly number[]): string[] {
  const [first = 0, second = Number.POSITIVE_INFINITY] = ticks;
  return ticks.map((at) => clock(at, second - first < 60));
}

/** Formats a time of day in UTC, like all other times on the page. */
function clock(at: number, seconds = false): string {
  return new Date(at * 1_000)
    .toISOString()
    .slice(11)
    .slice(0, seconds ? 8 : 5);
}

function dataOf<Sample extends Timed>(
  chart: ChartSpec<Sample> | undefined,
  samples: readonly Sample[],
): UPlot.AlignedData {
  const lines = chart?.lines ?? [];
  return [samples.map(({ at }) => at), ...lines.map(([, read]) => samples.map(read))];
}

function optionsOf<Sample>(
  { unit, least, steps, lines, barsClass }: ChartSpec<Sample>,
  box: HTMLElement,
  width: number,
  pointed: () => void,
): UPlot.Options {
  const style = getComputedStyle(box);
  const color = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: color("--quiet"),
    grid: { stroke: color("--line"), width: 1 },
    ticks: { show: false },
    font: "11px system-ui, sans-serif",
  };
  // Later bars are narrower, so that they do not hide those behind them.
  const bars = (at: number) => ({
    paths: uPlot.paths.bars!({ size: [at === 0 ? 0.8 : 0.5] }),
    fill: color(`--chart-${at + 1}`),
    width: 0,
  });
  const margin = barsClass === undefined ? 0 : barSeconds / 2;
  return {
    width,
    height,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [pointed] },
    scales: {
      x: { range: (_, min, max) => [Math.min(min, max - spanSecondsMin) - margin, max + margin] },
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
        ...(barsClass !== undefined && bars(at)),
      })),
    ],
  };
}
