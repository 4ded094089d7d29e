import type { LogIndex, RaftNode } from "@d-engine/core";
import { ClockWatch } from "@d-engine/core";
import { expect, it } from "vitest";
import { Latencies } from "../metrics/latencies.js";
import { Counters } from "../metrics/metrics.js";
import { DRIVER_DEFAULTS } from "../options.js";
import { VirtualClock } from "../testing/virtual-clock.js";
import { Reads } from "./reads.js";

it("lets a queued lease read fall back to ReadIndex even when the pending read limit is reached", () => {
  const counters = new Counters();
  const clock = new VirtualClock();
  let applying = true;
  let gathered = 0;
  const reads = new Reads({
    node: { leaseHolds: () => false, isLeader: true } as unknown as RaftNode,
    clock,
    clocks: new ClockWatch(clock, 100),
    options: { ...DRIVER_DEFAULTS, pendingReadsMax: 1 },
    counters,
    latencies: new Latencies(),
    notServing: () => undefined,
    leaderHint: () => undefined,
    applying: () => applying,
    joined: () => undefined,
    gathered: () => {
      gathered += 1;
    },
  });
  void reads.read(() => "value", { consistency: "lease" }, 1_000, true);
  applying = false;
  reads.applied(1 as LogIndex);
  // Callers treat an increase in `rateLimited` during their call as a rejection, and retry.
  expect([gathered, counters.rateLimited]).toEqual([1, 0]);
});
