import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import type { Term } from "../../../base/ids.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { ClusterTime } from "../driver/cluster-time.ts";
import { Counters } from "../driver/metrics/metrics.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { MaintenanceProposer } from "./maintenance-proposer.ts";
import { LeaseBook } from "./testing/lease-book.ts";
import type { MaintenanceCommand } from "./timed-store.ts";

const tickMs = 10;

interface Options {
  readonly commitMs?: number;
  readonly historyRetentionMs?: number;
}

/** A `MaintenanceProposer` with a fake store, and a log that takes `commitMs` per command. */
class Bench {
  readonly clock = new VirtualClock();
  readonly store = new LeaseBook();
  readonly counters = new Counters();
  readonly time = new ClusterTime(this.clock, {
    lastStampMs: 0,
    stampOf: (command) => command[0],
  });
  readonly proposed: MaintenanceCommand[] = [];
  readonly stamps: number[] = [];
  term: Term | undefined = 1 as Term;
  allowed = true;
  /** The error that proposals fail with, and whether they are applied anyway. */
  fault: { readonly error: EngineError; readonly applied: boolean } | undefined;
  inFlight = 0;
  inFlightMax = 0;
  readonly proposer: MaintenanceProposer;
  readonly #commitMs: number;

  constructor({ commitMs = 5, historyRetentionMs = 0 }: Options = {}) {
    this.#commitMs = commitMs;
    this.proposer = new MaintenanceProposer({
      store: this.store,
      time: this.time,
      clock: this.clock,
      counters: this.counters,
      leadsIn: () => this.term,
      allowed: () => this.allowed,
      propose: (command, stampMs) => this.#propose(command, stampMs),
      addRevision: async () => undefined,
      historyRetentionMs,
      renewal: { store: new KvStateMachine(), renew: async () => undefined },
    });
  }

  async run(forMs: number): Promise<void> {
    for (let passed = 0; passed < forMs; passed += tickMs) {
      this.proposer.tick();
      await this.clock.advance(tickMs);
    }
  }

  kinds(): string[] {
    return this.proposed.map(({ kind }) => kind);
  }

  #propose(command: MaintenanceCommand, stampMs: number): Promise<void> {
    const { fault } = this;
    this.proposed.push(command);
    this.stamps.push(stampMs);
    if (fault !== undefined) {
      if (fault.applied) this.store.apply(command);
      return Promise.reject(fault.error);
    }
    if (command.kind !== "compact") {
      const bytes = { kind: "command", command: [stampMs] as unknown as Uint8Array } as const;
      const entry = { index: 1, term: 1, payload: bytes } as unknown as Parameters<
        ClusterTime["received"]
      >[0][number];
      this.time.received([entry], true);
    }
    this.inFlight += 1;
    this.inFlightMax = Math.max(this.inFlightMax, this.inFlight);
    return new Promise((resolve) => {
      this.clock.setTimer(this.#commitMs, () => {
        this.inFlight -= 1;
        this.store.apply(command);
        resolve();
      });
    });
  }
}

describe("lease expiry in MaintenanceProposer", () => {
  it("expires a lease soon after its deadline and never before", async () => {
    const bench = new Bench();
    bench.store.grant(7, 1_000);
    let endedAtMs = 0;
    for (let at = 0; at < 200 && endedAtMs === 0; at += 1) {
      await bench.run(tickMs);
      if (bench.store.ended.length > 0) endedAtMs = bench.time.nowMs();
    }
    expect(bench.store.ended).toEqual([7]);
    expect(endedAtMs).toBeGreaterThanOrEqual(1_000);
    expect(endedAtMs).toBeLessThan(1_050);
    const expire = bench.proposed.findIndex(({ kind }) => kind === "expire");
    expect(bench.stamps[expire]).toBeGreaterThanOrEqual(1_000);
  });

  it("expires thousands of leases in size-limited commands, with only a few commands in flight", async () => {
    const bench = new Bench({ commitMs: 5 });
    const leases = 20_000;
    for (let id = 1; id <= leases; id += 1) bench.store.grant(id, 1);
    // Enough for five round trips, provided that none waits for a tick.
    await bench.run(30);
    expect(bench.store.ended).toHaveLength(leases);
    expect(new Set(bench.store.ended).size).toBe(leases);
    expect(bench.inFlightMax).toBe(16);
    expect(bench.counters.expiries).toBe(Math.ceil(leases / 256));
    const sizes = bench.proposed.map((command) =>
      command.kind === "expire" ? command.leases.length : 0,
    );
    expect(Math.max(...sizes)).toBe(256);
    // Each lease appears once, because leases in flight are not proposed again.
    expect(sizes.reduce((sum, size) => sum + size)).toBe(leases);
  });

  it("keeps a lease that was renewed while its expire command was in flight", async () => {
    const bench = new Bench({ commitMs: 30 });
    bench.store.grant(1, 1);
    bench.proposer.tick();
    await bench.clock.advance(10);
    bench.store.grant(1, 10_000);
    await bench.run(100);
    expect(bench.store.ended).toEqual([]);
    await bench.run(10_000);
    expect(bench.store.ended).toEqual([1]);
  });

  it.each([
    { name: "refused", error: new EngineError("RATE_LIMITED", "full"), applied: false },
    {
      name: "reported with an unknown outcome",
      error: new EngineError("OUTCOME_UNKNOWN", "?"),
      applied: true,
    },
    { name: "lost", error: new EngineError("OUTCOME_UNKNOWN", "?"), applied: false },
  ])("retries with a delay after a proposal was $name", async ({ error, applied }) => {
    const bench = new Bench();
    bench.store.grant(1, 1);
    bench.fault = { error, applied };
    await bench.run(1_000);
    const tries = bench.proposed.length;
    expect(tries).toBeGreaterThanOrEqual(applied ? 1 : 5);
    expect(tries).toBeLessThanOrEqual(20);
    const { upkeepRefused, upkeepUnknown } = bench.counters;
    expect(upkeepRefused + upkeepUnknown).toBe(tries);
    expect(upkeepUnknown > 0).toBe(error.outcome === "unknown");
    bench.fault = undefined;
    await bench.run(200);
    expect(bench.store.ended).toEqual([1]);
  });

  it("does nothing on a non-leader and starts over in a new term", async () => {
    const bench = new Bench({ commitMs: 1_000_000 });
    bench.term = undefined;
    bench.store.grant(1, 1);
    await bench.run(100);
    expect(bench.proposed).toEqual([]);
    bench.term = 2 as Term;
    await bench.run(100);
    expect(bench.kinds()).toEqual(["expire"]);
    // The proposal from term 2 may never settle.
    bench.term = undefined;
    await bench.run(20);
    bench.term = 4 as Term;
    await bench.run(20);
    expect(bench.kinds()).toEqual(["expire", "expire"]);
  });
});

describe("MaintenanceProposer on a deposed leader", () => {
  it("stops proposing when its in-flight commands complete", async () => {
    const bench = new Bench({ commitMs: 25 });
    for (let id = 1; id <= 5_000; id += 1) bench.store.grant(id, 1);
    await bench.run(10);
    expect(bench.proposed).toHaveLength(16);
    bench.term = undefined;
    await bench.run(100);
    expect(bench.store.ended).toHaveLength(4_096);
    expect(bench.proposed).toHaveLength(16);
  });
});

describe("time entries from MaintenanceProposer", () => {
  it("are written only while leases exist, and more often as a deadline nears", async () => {
    const bench = new Bench();
    await bench.run(3_000);
    expect(bench.proposed).toEqual([]);
    bench.store.grant(1, 20_000);
    await bench.run(16_900);
    expect(new Set(bench.kinds())).toEqual(new Set(["time"]));
    const seconds = bench.stamps.map((stampMs) => Math.floor(stampMs / 100) / 10);
    expect(seconds).toEqual([5, 10, 15, 17.5, 18.7, 19.3, 19.8]);
    expect(bench.counters.timeEntries).toBe(bench.proposed.length);
  });

  it("are limited to one in flight", async () => {
    const bench = new Bench({ commitMs: 20_000 });
    bench.store.grant(1, 60_000);
    await bench.run(16_000);
    expect(bench.kinds()).toEqual(["time"]);
  });
});

describe("compaction in MaintenanceProposer", () => {
  it("compacts when the store has too much history", async () => {
    const bench = new Bench();
    bench.store.wantsCompaction = 40;
    await bench.run(100);
    expect(bench.proposed).toEqual([{ kind: "compact", revision: 40 }]);
    expect(bench.counters.compactions).toBe(1);
  });

  it("compacts history soon after the retention period and never before", async () => {
    const bench = new Bench({ historyRetentionMs: 1_600 });
    for (let second = 1; second <= 4; second += 1) {
      bench.store.revision = second * 10;
      await bench.run(1_000);
    }
    // Revisions 10, 20, 30 and 40 were first seen 4, 3, 2 and 1 s ago.
    expect(bench.store.oldestRevision).toBe(30);
    await bench.run(800);
    expect(bench.store.oldestRevision).toBe(40);
  });

  it("tracks revision ages as a follower, and does not compact while that is not allowed", async () => {
    const bench = new Bench({ historyRetentionMs: 1_000 });
    bench.term = undefined;
    bench.store.revision = 10;
    await bench.run(1_200);
    bench.allowed = false;
    bench.term = 3 as Term;
    await bench.run(100);
    expect(bench.proposed).toEqual([]);
    bench.allowed = true;
    await bench.run(100);
    expect(bench.proposed).toEqual([{ kind: "compact", revision: 10 }]);
  });

  it("keeps history forever if the retention is 0", async () => {
    const bench = new Bench({ historyRetentionMs: 0 });
    bench.store.revision = 10;
    await bench.run(10_000);
    expect(bench.proposed).toEqual([]);
  });
});
