import type { LogIndex, RaftNode } from "@d-engine/core";
import { ClockWatch } from "@d-engine/core";
import { expect, it } from "vitest";
import { Latencies } from "../metrics/latencies.js";
import { Counters } from "../metrics/metrics.js";
import { DRIVER_DEFAULTS } from "../options.js";
import { VirtualClock } from "../testing/virtual-clock.js";
import { Reads } from "./reads.js";

it("a lease read that has waited asks the others, and is not turned away although all places are taken", () => {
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
  // Callers take a rise of this within their own call for a refusal of that call, and repeat it.
  expect([gathered, counters.rateLimited]).toEqual([1, 0]);
});
