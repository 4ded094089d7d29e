import { describe, expect, it } from "vitest";
import { create, put, text, utf8 } from "./testing/commands.ts";
import { follow, outcomeOf } from "./testing/outcome.ts";
import { startKvNode, startLeader } from "./testing/start-kv-node.ts";

describe("Driver.propose", () => {
  it("acknowledges a write only when its batch is durable", async () => {
    const { clock, node, storage } = await startLeader();
    storage.automatic = false;
    const write = follow(node.write(put("a", "1")));
    await clock.advance(1_000);
    expect(write()).toEqual({ kind: "pending" });
    expect(node.store.revision).toBe(0);
    storage.sync();
    await clock.turn();
    expect(write()).toEqual({
      kind: "resolved",
      value: { succeeded: true, revision: 1, existed: false },
    });
  });

  it("acknowledges each write only when its own batch is synced", async () => {
    const { clock, node, storage } = await startLeader();
    storage.automatic = false;
    const first = follow(node.write(put("a", "1")));
    await clock.turn();
    const second = follow(node.write(put("b", "2")));
    await clock.turn();
    expect(storage.unsynced).toBe(2);
    storage.sync(1);
    await clock.turn();
    expect([outcomeOf(first()), outcomeOf(second())]).toEqual(["resolved", "pending"]);
    storage.sync(1);
    await clock.turn();
    expect(outcomeOf(second())).toBe("resolved");
  });

  it("writes the calls of one event-loop iteration as one batch, in call order", async () => {
    const { clock, node, storage, store } = await startLeader();
    const before = node.driver.metrics().batchesWritten;
    const writes = ["x", "y", "z"].map((value) => follow(node.write(put("k", value))));
    await clock.advance(1);
    expect(node.driver.metrics().batchesWritten).toBe(before + 1);
    expect(writes.map((write) => outcomeOf(write()))).toEqual(["resolved", "resolved", "resolved"]);
    expect(text(store.get(utf8("k")))).toBe("z");
    expect(storage.durable.map(({ payload }) => payload.kind)).toEqual([
      "noop",
      "command",
      "command",
      "command",
    ]);
  });

  it("splits a burst at proposalEntriesMax and acknowledges every write", async () => {
    const { clock, node } = await startLeader({ options: { proposalEntriesMax: 4 } });
    const before = node.driver.metrics().batchesWritten;
    const writes = Array.from({ length: 10 }, (_, at) => follow(node.write(put(`k${at}`, "v"))));
    await clock.advance(1);
    expect(writes.every((write) => write().kind === "resolved")).toBe(true);
    expect(node.driver.metrics().batchesWritten).toBe(before + 3);
  });

  it("gives each caller the result of its own command", async () => {
    const { clock, node } = await startLeader();
    const outcomes = [
      follow(node.driver.propose(create("k", "1"), ({ succeeded }) => succeeded)),
      follow(node.driver.propose(create("k", "2"), ({ succeeded }) => succeeded)),
      follow(node.driver.propose(put("k", "3"), ({ revision }) => revision)),
    ];
    await clock.advance(1);
    expect(outcomes.map((outcome) => outcome())).toEqual([
      { kind: "resolved", value: true },
      { kind: "resolved", value: false },
      { kind: "resolved", value: 2 },
    ]);
  });

  it("rejects a write with NOT_LEADER when there is no leader", async () => {
    const { clock, node } = await startKvNode({ voters: ["a:1", "b:2", "c:3"] });
    const write = follow(node.write(put("a", "1")));
    await clock.turn();
    expect(outcomeOf(write())).toBe("NOT_LEADER rejected");
    expect(node.driver.metrics().proposalsRefused).toBe(1);
  });

  it.each([
    { name: "an empty command", command: new Uint8Array(0) },
    { name: "a malformed command", command: Uint8Array.of(0xff, 0xff, 0xff) },
    { name: "an empty key", command: put("", "v") },
    { name: "an oversized key", command: put("k".repeat(4097), "v") },
    { name: "an oversized value", command: put("k", "v".repeat(1024 * 1024 + 1)) },
  ])("rejects $name with INVALID_REQUEST and keeps serving", async ({ command }) => {
    const { clock, node, storage } = await startLeader();
    const bad = follow(node.write(command));
    const good = follow(node.write(put("k", "v")));
    await clock.advance(1);
    expect(outcomeOf(bad())).toBe("INVALID_REQUEST rejected");
    expect(outcomeOf(good())).toBe("resolved");
    expect(storage.durable).toHaveLength(2);
  });
});

describe("Driver's deadline handling", () => {
  it("rejects a write that times out before it is proposed, with no effect", async () => {
    const { clock, node, storage } = await startLeader();
    const write = follow(node.write(put("a", "1"), { timeoutMs: 5 }));
    clock.stall(50); // the event loop is busy, so the proposal is delayed
    await clock.advance(100);
    expect(outcomeOf(write())).toBe("CLUSTER_UNAVAILABLE rejected");
    expect(storage.durable).toHaveLength(1);
  });

  it("reports OUTCOME_UNKNOWN on a timeout after proposing, and may still apply the write", async () => {
    const { clock, node, storage, store } = await startLeader();
    storage.automatic = false;
    const write = follow(node.write(put("a", "1"), { timeoutMs: 50 }));
    await clock.advance(45);
    expect(outcomeOf(write())).toBe("pending");
    await clock.advance(20);
    expect(outcomeOf(write())).toBe("OUTCOME_UNKNOWN unknown");
    storage.sync();
    await clock.turn();
    expect(text(store.get(utf8("a")))).toBe("1");
  });

  it("times out after requestTimeoutMs when the call has no timeout", async () => {
    const { clock, node, storage } = await startLeader({ options: { requestTimeoutMs: 200 } });
    storage.automatic = false;
    const write = follow(node.write(put("a", "1")));
    await clock.advance(190);
    expect(outcomeOf(write())).toBe("pending");
    await clock.advance(30);
    expect(outcomeOf(write())).toBe("OUTCOME_UNKNOWN unknown");
  });

  it("rejects with the abort reason, both before and after proposing", async () => {
    const { clock, node, storage } = await startLeader();
    storage.automatic = false;
    const before = new AbortController();
    const after = new AbortController();
    const writes = [
      follow(node.write(put("never", "1"), { signal: AbortSignal.abort("first") })),
      follow(node.write(put("queued", "1"), { signal: before.signal })),
      follow(node.write(put("proposed", "1"), { signal: after.signal })),
    ];
    before.abort("second");
    await clock.turn();
    after.abort("third");
    await clock.turn();
    expect(writes.map((write) => write())).toEqual([
      { kind: "threw", reason: "first" },
      { kind: "threw", reason: "second" },
      { kind: "threw", reason: "third" },
    ]);
    storage.sync();
    await clock.turn();
    // Only the write that reached the core could still take effect.
    expect(node.store.keys).toBe(1);
    expect(node.driver.metrics().pendingProposals).toBe(0);
  });

  it.each([0, -1, Number.NaN])("rejects a timeout of %s ms", async (timeoutMs) => {
    const { clock, node } = await startLeader();
    const write = follow(node.write(put("a", "1"), { timeoutMs }));
    await clock.turn();
    expect(outcomeOf(write())).toBe("INVALID_REQUEST rejected");
  });
});

describe("Driver's admission control", () => {
  it("rejects writes beyond pendingProposalsMax with RATE_LIMITED and a retry delay", async () => {
    const options = { pendingProposalsMax: 2, retryAfterMs: 70 };
    const { clock, node, storage } = await startLeader({ options });
    storage.automatic = false;
    const writes = [1, 2, 3].map((at) => node.write(put(`k${at}`, "v")));
    const followed = writes.map(follow);
    await clock.turn();
    expect(followed.map((write) => outcomeOf(write()))).toEqual([
      "pending",
      "pending",
      "RATE_LIMITED rejected",
    ]);
    await expect(writes[2]).rejects.toMatchObject({ retryAfterMs: 70 });
    expect(node.driver.metrics()).toMatchObject({ rateLimited: 1, pendingProposals: 2 });
    storage.sync();
    await clock.turn();
    const next = follow(node.write(put("k4", "v")));
    await clock.turn();
    storage.sync();
    await clock.turn();
    expect(outcomeOf(next())).toBe("resolved");
  });

  it("rejects writes beyond pendingProposalBytesMax, but admits a large write if it is the only one", async () => {
    const { clock, node, storage } = await startLeader({
      options: { pendingProposalBytesMax: 100 },
    });
    storage.automatic = false;
    const writes = [
      follow(node.write(put("large", "v".repeat(500)))),
      follow(node.write(put("small", "v"))),
    ];
    await clock.turn();
    storage.sync();
    await clock.turn();
    expect(writes.map((write) => outcomeOf(write()))).toEqual([
      "resolved",
      "RATE_LIMITED rejected",
    ]);
    expect(node.driver.metrics().pendingProposalBytes).toBe(0);
  });

  it("rejects writes but serves reads while the disk is full, then recovers", async () => {
    const { clock, node, storage } = await startLeader();
    const kept = follow(node.write(put("a", "1")));
    await clock.advance(1);
    storage.room(false);
    const refused = follow(node.write(put("b", "2")));
    const read = follow(node.read([utf8("a")], { consistency: "linearizable" }));
    await clock.advance(1);
    expect([outcomeOf(kept()), outcomeOf(refused()), outcomeOf(read())]).toEqual([
      "resolved",
      "DISK_FULL rejected",
      "resolved",
    ]);
    storage.room(true);
    const accepted = follow(node.write(put("b", "2")));
    await clock.advance(1);
    expect(outcomeOf(accepted())).toBe("resolved");
    expect(node.driver.metrics().diskFull).toBe(1);
  });

  it("rejects queued writes with DISK_FULL when the disk fills up", async () => {
    const { clock, node, storage } = await startLeader();
    const queued = follow(node.write(put("a", "1")));
    storage.room(false);
    await clock.advance(1);
    expect(outcomeOf(queued())).toBe("DISK_FULL rejected");
    expect(storage.durable).toHaveLength(1);
  });

  it("applies many entries in time slices, yielding to the event loop in between", async () => {
    const { clock, node, store } = await startLeader({ options: { applySliceMs: 1 } });
    const apply = store.apply.bind(store);
    store.apply = (index, command) => {
      clock.stall(0.1); // each command takes a tenth of a millisecond
      return apply(index, command);
    };
    const writes = Array.from({ length: 300 }, (_, at) => follow(node.write(put(`k${at}`, "v"))));
    await clock.advance(100);
    expect(writes.every((write) => write().kind === "resolved")).toBe(true);
    expect(node.driver.metrics().applySlices).toBeGreaterThan(3);
  });
});
