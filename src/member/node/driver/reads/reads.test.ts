import { expect, it } from "vitest";
import { ClockWatch } from "../../../../base/clock-watch.ts";
import type { LogIndex } from "../../../../base/ids.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { Latencies } from "../metrics/latencies.ts";
import { Counters } from "../metrics/metrics.ts";
import { DRIVER_DEFAULTS } from "../options.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { Reads } from "./reads.ts";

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
