import type { MemorySize } from "../../../store/kv/room/store-memory.ts";
import type { DriverMetrics } from "../../node/driver/metrics/metrics.ts";
import type { NodeReading } from "./observed-node.ts";

/** One value of a metric, with the labels that distinguish it from the metric's other values. */
export interface Sample {
  readonly value: number;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface MetricRow {
  /** The name without the `d_engine_` prefix. Counter names end in `_total`. */
  readonly name: string;
  readonly help: string;
  readonly kind: "counter" | "gauge";
  /** The label name, for a metric with several values. */
  readonly label?: string;
  readonly read: (reading: NodeReading) => readonly Sample[];
}

/** The current values of a metric that is defined outside the server. */
export interface GaugeReading {
  /** The name without the `d_engine_` prefix. */
  readonly name: string;
  readonly help: string;
  /** @defaultValue "gauge" */
  readonly kind?: "gauge" | "counter" | "histogram";
  /** The label names, separated by commas. */
  readonly label?: string;
  readonly samples: readonly {
    /** The part of a histogram that the sample belongs to. */
    readonly suffix?: "_bucket" | "_sum" | "_count";
    readonly value: number;
    readonly labels?: Readonly<Record<string, string>>;
  }[];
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

/** Builds a labeled counter. `fields` maps each label value to a driver counter. */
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

export const perPeer = (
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

/** Emits no sample for an unknown value. */
export const optional = (value: number | undefined): readonly Sample[] =>
  value === undefined ? [] : [{ value }];

export const sizeSamples = (size: MemorySize | undefined): readonly Sample[] =>
  size === undefined
    ? []
    : [
        { value: size.heapBytes, labels: { of: "heap" } },
        { value: size.totalBytes, labels: { of: "total" } },
      ];
