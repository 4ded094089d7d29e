import {
  Counter,
  collectDefaultMetrics,
  Gauge,
  Histogram,
  type MetricType,
  Registry,
} from "prom-client";
import type { HistogramReading } from "../../node/driver/metrics/latency-histogram.ts";
import type { GaugeReading, MetricRow } from "./metric-row.ts";
import { HISTOGRAMS, METRICS } from "./metric-table.ts";
import type { NodeReading } from "./observed-node.ts";

export const METRIC_PREFIX = "d_engine_";

/**
 * Renders a node's metrics in the Prometheus text format, along with process metrics (memory, CPU,
 * event-loop delay, GC, file descriptors). Node metrics are read only when scraped, so they cost
 * nothing between scrapes.
 */
export class NodeRegistry {
  readonly #registry = new Registry();
  readonly #read: () => NodeReading;
  readonly #labels: Readonly<Record<string, string>>;
  /** Taken once per scrape, so that all metrics in a response are consistent. */
  #reading: NodeReading;

  constructor(read: () => NodeReading) {
    this.#read = read;
    this.#reading = read();
    const { raft, clusterId } = this.#reading;
    this.#labels = { node: String(raft.id), cluster: clusterId };
    this.#registry.setDefaultLabels(this.#labels);
    for (const row of METRICS) this.#register(row);
    for (const [field, { name, help }] of Object.entries(HISTOGRAMS)) {
      const histogram = () => this.#reading.latencies[field as keyof typeof HISTOGRAMS];
      this.#registry.registerMetric(new ReadHistogram(`${METRIC_PREFIX}${name}`, help, histogram));
    }
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  /** Renders all metrics, and `gauges` with the same labels as the node's own. */
  async text(gauges: readonly GaugeReading[] = []): Promise<string> {
    this.#reading = this.#read();
    const registries = [this.#registry, registryOf(gauges, this.#labels), processMetrics()];
    return (await Promise.all(registries.map((registry) => registry.metrics()))).join("\n");
  }

  #register({ name, help, kind, label, read }: MetricRow): void {
    const labelNames = label === undefined ? [] : [label];
    const options = { name: `${METRIC_PREFIX}${name}`, help, labelNames, registers: [] };
    const samples = () => read(this.#reading);
    if (kind === "gauge") {
      this.#registry.registerMetric(
        new Gauge({
          ...options,
          collect() {
            this.reset();
            for (const { labels = {}, value } of samples()) this.set(labels, value);
          },
        }),
      );
      return;
    }
    this.#registry.registerMetric(
      new Counter({
        ...options,
        collect() {
          this.reset();
          for (const { labels = {}, value } of samples()) this.inc(labels, value);
        },
      }),
    );
  }
}

/** Renders metrics that have been read already, each with `labels` added. */
export function readingsText(readings: readonly GaugeReading[], labels: object): Promise<string> {
  return registryOf(readings, labels).metrics();
}

function registryOf(readings: readonly GaugeReading[], common: object): Registry {
  const registry = new Registry();
  registry.setDefaultLabels(common);
  for (const { name: ownName, help, kind: type = "gauge", samples } of readings) {
    const name = METRIC_PREFIX + ownName;
    const values = samples.map(({ suffix = "", labels, value }) => {
      return { metricName: name + suffix, labels: { ...labels }, value };
    });
    // The library's classes count for themselves, but a registry needs only `get`.
    const metric = { name, get: () => ({ name, help, type, values }) };
    registry.registerMetric(metric as unknown as Gauge);
  }
  return registry;
}

/** Renders the metrics of the process. */
export function processMetricsText(): Promise<string> {
  return processMetrics().metrics();
}

let processRegistry: Registry | undefined;

/** One registry for all nodes, because its event-loop and GC observers cannot be removed. */
function processMetrics(): Registry {
  if (processRegistry === undefined) {
    processRegistry = new Registry();
    collectDefaultMetrics({ register: processRegistry });
  }
  return processRegistry;
}

/**
 * Exports histogram bucket counts that the driver maintains, to keep `observe()` off the hot path.
 */
class ReadHistogram extends Histogram {
  readonly #read: () => HistogramReading;
  readonly #name: string;
  readonly #help: string;

  constructor(name: string, help: string, read: () => HistogramReading) {
    super({ name, help, registers: [] });
    this.#name = name;
    this.#help = help;
    this.#read = read;
  }

  override async get() {
    const { buckets, count, sumMs } = this.#read();
    const name = this.#name;
    const line = (suffix: string, value: number, labels: Record<string, string | number> = {}) => ({
      metricName: `${name}_${suffix}`,
      value,
      labels,
    });
    return {
      name,
      help: this.#help,
      type: histogramType,
      aggregator: "sum" as const,
      collect: noCollect,
      values: [
        ...buckets.map(([boundMs, upTo]) => line("bucket", upTo, { le: boundMs / 1_000 })),
        line("bucket", count, { le: "+Inf" }),
        line("sum", sumMs / 1_000),
        line("count", count),
      ],
    };
  }

  async getForPromString() {
    return await this.get();
  }
}

/** A no-op collector: histogram values are read on demand. */
function noCollect(): void {
  // Nothing to collect.
}

/** The library declares the `MetricType` enum but does not export it at runtime. */
const histogramType = "histogram" as unknown as MetricType;
