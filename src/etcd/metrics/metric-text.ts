import type { HistogramReading } from "../../member/node/driver/metrics/latency-histogram.ts";

/** Label values are ids and names of our own, which need no escaping. */
export type Labels = Readonly<Record<string, string>>;

export type Sample<Value = number> = readonly [labels: Labels, value: Value];

/** Formats a counter or gauge in the Prometheus text format. */
export function metric(
  type: "counter" | "gauge",
  name: string,
  help: string,
  samples: number | readonly Sample[],
): string {
  const all: readonly Sample[] = typeof samples === "number" ? [[{}, samples]] : samples;
  return heading(type, name, help) + all.map((sample) => line(name, ...sample)).join("");
}

/** Formats histograms of durations, in seconds. */
export function histogram(
  name: string,
  help: string,
  samples: readonly Sample<HistogramReading>[],
): string {
  const lines = samples.flatMap(([labels, { buckets, count, sumMs }]) => [
    ...buckets.map(([boundMs, upTo]) => {
      return line(`${name}_bucket`, { ...labels, le: secondsOf(boundMs) }, upTo);
    }),
    line(`${name}_bucket`, { ...labels, le: "+Inf" }, count),
    line(`${name}_sum`, labels, sumMs / 1_000),
    line(`${name}_count`, labels, count),
  ]);
  return heading("histogram", name, help) + lines.join("");
}

function secondsOf(ms: number): string {
  return String(Number((ms / 1_000).toPrecision(10)));
}

function heading(type: string, name: string, help: string): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}

function line(name: string, labels: Labels, value: number): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${text}"`);
  return `${name}${pairs.length === 0 ? "" : `{${pairs.join(",")}}`} ${value}\n`;
}
