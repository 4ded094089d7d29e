import type { NodeId } from "../../../base/ids.ts";
import { LatencyHistogram } from "../driver/metrics/latency-histogram.ts";

/** A node's traffic with one other member since it started. */
export class PeerTraffic {
  readonly id: NodeId;
  sentBytes = 0;
  receivedBytes = 0;
  /** Messages that were dropped, and connections that were lost or could not be made. */
  failures = 0;
  readonly roundTrips = new LatencyHistogram();

  constructor(id: NodeId) {
    this.id = id;
  }
}

/** The measurements of a member that are taken outside the node, for an additional API. */
export interface Monitoring {
  /** Pings the other members, and returns the traffic with each. */
  peers(): Promise<readonly PeerTraffic[]>;
  /** Returns the metrics of the process in the Prometheus text format. */
  processText(): Promise<string>;
}
