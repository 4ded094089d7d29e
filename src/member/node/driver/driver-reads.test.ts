import { describe, expect, it } from "vitest";
import { put, text, utf8 } from "./testing/commands.ts";
import { ManualStorage } from "./testing/manual-storage.ts";
import { follow, outcomeOf } from "./testing/outcome.ts";
import {
  type RunningKvNode,
  startCluster,
  startKvNode,
  startLeader,
} from "./testing/start-kv-node.ts";
import { VirtualClock } from "./testing/virtual-clock.ts";

const key = utf8("k");

/** Starts a leader whose noop is not durable yet. */
async function startUnready(): Promise<RunningKvNode> {
  const clock = new VirtualClock();
  const storage = new ManualStorage(clock);
  storage.automatic = false;
  const running = await startKvNode({ clock, storage });
  storage.sync(1); // term and vote
  expect(running.node.status()).toMatchObject({ role: "leader", leaderReady: false });
  return running;
}

describe("Driver.read", () => {
  it("serves an eventual read immediately from the applied state", async () => {
    const { clock, node, storage } = await startLeader();
    const first = follow(node.write(put("k", "1")));
    await clock.advance(1);
    storage.automatic = false;
    const second = follow(node.write(put("k", "2")));
    await clock.turn();
    const values: (string | undefined)[] = [];
    const read = follow(
      node.readWith((store) => values.push(text(store.get(key))), { consistency: "eventual" }),
    );
    expect(values).toEqual(["1"]);
    await clock.turn();
    expect([outcomeOf(first()), outcomeOf(second()), outcomeOf(read())]).toEqual([
      "resolved",
      "pending",
      "resolved",
    ]);
  });

  it("makes every previously acknowledged write visible to a linearizable read", async () => {
    const { clock, node } = await startLeader();
    const seen: unknown[] = [];
    const done = (async () => {
      for (let at = 1; at <= 20; at += 1) {
        await node.write(put("k", String(at)));
        const [value] = await node.read([key], { consistency: "linearizable" });
        seen.push(text(value));
      }
    })();
    const finished = follow(done);
    await clock.advanceUntil(() => finished().kind !== "pending", 1_000);
    expect(seen).toEqual(Array.from({ length: 20 }, (_, at) => String(at + 1)));
  });

  it("batches the linearizable reads of one event-loop iteration into one request to the Raft core", async () => {
    const { clock, node, storage } = await startUnready();
    const { steps } = node.driver.metrics();
    const reads = Array.from({ length: 50 }, () => follow(node.read([key])));
    await clock.turn();
    expect(node.driver.metrics().steps).toBe(steps + 1);
    storage.sync();
    await clock.turn();
    expect(reads.every((read) => read().kind === "resolved")).toBe(true);
  });

  it("serves a linearizable read of the only voter at once, without a step of the core", async () => {
    const { clock, node } = await startLeader();
    follow(node.write(put("k", "1")));
    await clock.advance(1);
    const { steps } = node.driver.metrics();
    const values: (string | undefined)[] = [];
    follow(node.readWith((store) => values.push(text(store.get(key)))));
    expect(values).toEqual(["1"]);
    await clock.turn();
    expect(node.driver.metrics()).toMatchObject({ steps, readsLinearizable: 1 });
  });

  it("does not serve a linearizable read at once while a committed entry is not applied", async () => {
    const { clock, node, store } = await startLeader();
    const values: (string | undefined)[] = [];
    store.onEvents = () => {
      store.onEvents = undefined;
      follow(node.readWith((state) => values.push(text(state.get(key)))));
    };
    for (const value of ["1", "2"]) follow(node.write(put("k", value)));
    await clock.advance(1);
    expect(values).toEqual(["2"]);
  });

  it("asks the other voters before it serves a linearizable read", async () => {
    const { clock, leader } = await startCluster();
    await clock.advance(100);
    let served = 0;
    follow(leader()!.node.readWith(() => served++));
    expect(served).toBe(0);
    await clock.advance(100);
    expect(served).toBe(1);
  });

  it("delays a linearizable read until the term's noop is durable", async () => {
    const { clock, node, storage } = await startUnready();
    const read = follow(node.read([key]));
    await clock.advance(100);
    expect(outcomeOf(read())).toBe("pending");
    storage.automatic = true;
    storage.sync();
    await clock.advance(100);
    expect(outcomeOf(read())).toBe("resolved");
  });

  it("reads the value first and only then checks that the lease is still valid", async () => {
    const { clock, node } = await startLeader();
    const order: string[] = [];
    const nowMs = clock.nowMs.bind(clock);
    await clock.advance(1);
    const read = follow(
      node.readWith(
        () => {
          order.push("value");
          clock.nowMs = () => {
            order.push("clock");
            return nowMs();
          };
        },
        { consistency: "lease" },
      ),
    );
    clock.nowMs = nowMs;
    await clock.turn();
    expect(outcomeOf(read())).toBe("resolved");
    expect(order).toEqual(["value", "clock"]);
    expect(node.driver.metrics()).toMatchObject({ readsLease: 1, leaseFallbacks: 0 });
  });

  it("serves no lease read after a system suspend, even before the next tick", async () => {
    const { clock, node } = await startLeader();
    await clock.advance(1_000);
    clock.setWall(3_600_000);
    const read = follow(node.read([key], { consistency: "lease" }));
    await clock.turn();
    expect(outcomeOf(read())).toBe("resolved");
    expect(node.driver.metrics()).toMatchObject({ readsLease: 0, leaseFallbacks: 1 });
  });

  it("falls back to a linearizable read when the leader has no lease", async () => {
    const { clock, node, storage } = await startUnready();
    let calls = 0;
    const read = follow(
      node.readWith(
        () => {
          calls += 1;
        },
        { consistency: "lease" },
      ),
    );
    await clock.advance(20);
    expect([outcomeOf(read()), calls]).toEqual(["pending", 1]);
    storage.automatic = true;
    storage.sync();
    await clock.advance(20);
    expect([outcomeOf(read()), calls]).toEqual(["resolved", 2]);
    expect(node.driver.metrics()).toMatchObject({ readsLease: 0, leaseFallbacks: 1 });
  });

  it.each([
    { consistency: "lease", expected: "NOT_LEADER rejected" },
    { consistency: "linearizable", expected: "CLUSTER_UNAVAILABLE rejected" },
    { consistency: "eventual", expected: "resolved" },
  ] as const)(
    "handles a read with $consistency consistency when there is no leader: $expected",
    async (sample) => {
      const { clock, node } = await startKvNode({ voters: ["a:1", "b:2", "c:3"] });
      const read = follow(node.read([key], { consistency: sample.consistency }));
      await clock.turn();
      expect(outcomeOf(read())).toBe(sample.expected);
    },
  );

  it.each([
    { name: "an unknown consistency level", options: { consistency: "strong" as "lease" } },
    { name: "a non-string consistency level", options: { consistency: 1 as unknown as "lease" } },
  ])("rejects $name", async ({ options }) => {
    const { clock, node } = await startLeader();
    const read = follow(node.read([key], options));
    await clock.turn();
    expect(outcomeOf(read())).toBe("INVALID_REQUEST rejected");
  });

  it.each([
    { name: "an empty key", bytes: new Uint8Array(0) },
    { name: "an oversized key", bytes: new Uint8Array(4097) },
  ])("rejects $name at every consistency level", async ({ bytes }) => {
    const { clock, node } = await startLeader();
    const reads = (["linearizable", "lease", "eventual"] as const).map((consistency) =>
      follow(node.read([bytes], { consistency })),
    );
    await clock.turn();
    expect(reads.map((read) => outcomeOf(read()))).toEqual([
      "INVALID_REQUEST rejected",
      "INVALID_REQUEST rejected",
      "INVALID_REQUEST rejected",
    ]);
  });

  it("uses defaultConsistency, or linearizable if that is not set", async () => {
    const plain = await startLeader();
    const eventual = await startLeader({ options: { defaultConsistency: "eventual" } });
    const reads = [plain, eventual].map(({ node }) => follow(node.read([key])));
    await plain.clock.turn();
    await eventual.clock.turn();
    expect(reads.map((read) => outcomeOf(read()))).toEqual(["resolved", "resolved"]);
    expect(plain.node.driver.metrics().readsLinearizable).toBe(1);
    expect(eventual.node.driver.metrics().readsEventual).toBe(1);
  });

  it("rejects a non-default consistency level when allowClientOverride is off", async () => {
    const { clock, node } = await startLeader({ options: { allowClientOverride: false } });
    const reads = (["linearizable", undefined, "eventual"] as const).map((consistency) =>
      follow(node.read([key], { consistency })),
    );
    await clock.turn();
    expect(reads.map((read) => outcomeOf(read()))).toEqual([
      "resolved",
      "resolved",
      "INVALID_REQUEST rejected",
    ]);
  });

  it("rejects reads beyond pendingReadsMax with RATE_LIMITED", async () => {
    const { clock, leader } = await startCluster({ pendingReadsMax: 2 });
    const { node } = leader()!;
    const reads = [1, 2, 3].map(() => follow(node.read([key])));
    await clock.advance(100);
    expect(reads.map((read) => outcomeOf(read()))).toEqual([
      "resolved",
      "resolved",
      "RATE_LIMITED rejected",
    ]);
    expect(node.driver.metrics()).toMatchObject({ rateLimited: 1, pendingReads: 0 });
  });

  it("rejects a read at its deadline, or with the abort reason", async () => {
    const { clock, node } = await startUnready();
    const abort = new AbortController();
    const reads = [
      follow(node.read([key], { timeoutMs: 30 })),
      follow(node.read([key], { signal: abort.signal })),
    ];
    await clock.advance(20);
    abort.abort("enough");
    await clock.advance(30);
    expect(reads.map((read) => read())).toEqual([
      { kind: "rejected", code: "CLUSTER_UNAVAILABLE", outcome: "rejected" },
      { kind: "threw", reason: "enough" },
    ]);
    expect(node.driver.metrics().pendingReads).toBe(0);
  });

  it("reads several keys from one consistent snapshot view", async () => {
    const { clock, node } = await startLeader();
    const write = follow(node.write(put("a", "1")));
    await clock.advance(1);
    expect(outcomeOf(write())).toBe("resolved");
    const read = node.read([utf8("a"), utf8("none"), utf8("a")]);
    await clock.turn();
    expect((await read).map(text)).toEqual(["1", undefined, "1"]);
  });
});
