import type { MemorySize } from "@d-engine/kv";
import type { DriverMetrics } from "@d-engine/node";
import type { NodeReading } from "./observed-node.js";

/** One value of a metric, with what tells it from the others of the same name. */
export interface Sample {
  readonly value: number;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface MetricRow {
  /** Without the prefix `d_engine_`. Counters end in `_total`. */
  readonly name: string;
  readonly help: string;
  readonly kind: "counter" | "gauge";
  /** What tells its values apart, when it has several. */
  readonly label?: string;
  readonly read: (reading: NodeReading) => readonly Sample[];
}

export const gauge = (
  name: string,
  help: string,
  read: (reading: NodeReading) => number,
): MetricRow => ({
  name,
  help,
  kind: "gauge",
  read: (reading) => [{ value: read(reading) }],
});

export const counter = (
  name: string,
  help: string,
  read: (reading: NodeReading) => number,
): MetricRow => ({ name, help, kind: "counter", read: (reading) => [{ value: read(reading) }] });

/** Counters of the driver whose names say all there is to say, by the name of the metric. */
export const byLabel = (
  name: string,
  help: string,
  label: string,
  fields: Readonly<Record<string, keyof DriverMetrics>>,
): MetricRow => ({
  name,
  help,
  kind: "counter",
  label,
  read: ({ driver }) =>
    Object.entries(fields).map(([value, field]) => ({
      value: driver[field] ?? 0,
      labels: { [label]: value },
    })),
});

export const ofPeers = (
  name: string,
  help: string,
  read: (peer: NodeReading["raft"]["peers"][number], reading: NodeReading) => number,
): MetricRow => ({
  name,
  help,
  kind: "gauge",
  label: "peer",
  read: (reading) =>
    reading.raft.peers.map((peer) => ({
      value: read(peer, reading),
      labels: { peer: String(peer.id) },
    })),
});

/** Nothing is shown of what is not known. */
export const optional = (value: number | undefined): readonly Sample[] =>
  value === undefined ? [] : [{ value }];

export const sizeSamples = (size: MemorySize | undefined): readonly Sample[] =>
  size === undefined
    ? []
    : [
        { value: size.heapBytes, labels: { of: "heap" } },
        { value: size.totalBytes, labels: { of: "total" } },
      ];
