import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { KvQuery } from "../../../wire/codec/kv-command.ts";
import { encodeKvQuery } from "../../../wire/codec/kv-query-encoder.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp } from "../../../wire/codec/write-marks.ts";
import { put, text, utf8 } from "../driver/testing/commands.ts";
import { grant, keepAlive, kv, putBound, putFor } from "../driver/testing/kv-commands.ts";
import { follow, outcomeOf, resolved, settled } from "../driver/testing/outcome.ts";
import {
  type RunningKvNode,
  startCluster,
  startKvNode,
  startLeader,
} from "../driver/testing/start-kv-node.ts";
import type { FeatureGate } from "./feature-gate.ts";
import { KvNode } from "./kv-node.ts";

const slab = new Slab();

async function runUntilSettled({ clock }: RunningKvNode, call: Promise<unknown>) {
  const standing = follow(call);
  await clock.advanceUntil(() => standing().kind !== "pending");
  return standing();
}

function stampsIn({ storage, node }: RunningKvNode): number[] {
  const { time } = node.driver;
  expect(time.follows).toBe(true);
  return storage.durable.flatMap(({ payload }) => {
    if (payload.kind !== "command") return [];
    const { length } = payload.command;
    const tail = payload.command.subarray(length - 10);
    if (tail[0] !== 0xa1 || tail[1] !== 0x06) return [];
    return [Number(new DataView(tail.slice().buffer).getBigUint64(2, true))];
  });
}

describe("KvNode.write with commands that depend on cluster time", () => {
  it.each([
    { name: "a put with a TTL", command: putFor("k", "v", 5_000) },
    { name: "a grant", command: grant(1, 5_000) },
    {
      name: "a transaction that contains a put with a TTL",
      command: kv({
        kind: "txn",
        compares: [],
        success: [
          {
            kind: "txn",
            compares: [],
            success: [{ kind: "put", key: utf8("k"), value: utf8("v"), lease: 0, ttlMs: 5_000 }],
            failure: [],
          },
        ],
        failure: [],
      }),
    },
  ])("adds a timestamp to $name without modifying the caller's bytes", async ({ command }) => {
    const leader = await startLeader();
    const before = command.slice();
    const fromMs = leader.node.driver.time.nowMs();
    expect(outcomeOf(await runUntilSettled(leader, leader.node.write(command)))).toBe("resolved");
    expect(command).toEqual(before);
    const [stamp] = stampsIn(leader);
    expect(stamp).toBeGreaterThanOrEqual(fromMs);
    expect(stamp).toBeLessThanOrEqual(leader.node.driver.time.nowMs());
    expect(leader.store.lastStampMs).toBe(stamp);
  });

  it("leaves other commands unchanged", async () => {
    const leader = await startLeader();
    const plain = [
      put("k", "v"),
      kv({ kind: "put", key: utf8("k"), value: utf8("v"), lease: 0, ttlMs: 0 }),
      kv({ kind: "deleteRange", key: utf8("k"), rangeEnd: undefined }),
    ];
    for (const command of plain) await resolved(leader.clock, leader.node.write(command));
    expect(stampsIn(leader)).toEqual([]);
    expect(leader.storage.durable.at(-1)?.payload).toMatchObject({ command: plain[2] });
  });

  it("does not mistake a value for a timestamp", async () => {
    const leader = await startLeader();
    const looks = Uint8Array.of(0xa1, 0x06, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f, 0);
    const command = put("k", "");
    const disguised = new Uint8Array([0x0a, 15, 0x0a, 1, 0x6b, 0x12, 10, ...looks]);
    expect(command.length).toBeGreaterThan(0);
    await resolved(leader.clock, leader.node.write(disguised));
    expect(leader.store.get(utf8("k"))).toEqual(looks);
    expect(leader.node.driver.time.newestStampMs).toBe(0);
  });

  it("rejects the write with a retryable error until the leader has applied its no-op entry", async () => {
    const running = await startKvNode();
    running.storage.automatic = false;
    await running.clock.advanceUntil(() => {
      if (running.node.status().role !== "leader") running.storage.sync(1);
      return running.node.status().role === "leader";
    });
    expect(running.node.status().leaderReady).toBe(false);
    expect(outcomeOf(await settled(running.node.write(grant(1, 5_000))))).toBe(
      "LEADER_CHANGED rejected",
    );
    running.storage.automatic = true;
    running.storage.sync();
    await running.clock.advanceUntil(() => running.node.status().leaderReady);
    expect(outcomeOf(await runUntilSettled(running, running.node.write(grant(1, 5_000))))).toBe(
      "resolved",
    );
  });

  it("rejects the write immediately on a follower, so that none is proposed without a timestamp", async () => {
    const cluster = await startCluster();
    const follower = cluster.nodes.find(({ node }) => !node.status().leaderReady) as RunningKvNode;
    const refused = settled(follower.node.write(putFor("k", "v", 1_000)));
    expect(await refused).toMatchObject({ kind: "rejected", code: "NOT_LEADER" });
    const error = await follower.node.write(grant(1, 1_000)).catch((thrown: unknown) => thrown);
    const { nodeId } = cluster.leader()?.node.status() ?? {};
    expect(error).toMatchObject({ leader: { leaderId: nodeId } });
  });

  it("keeps timestamps monotonic across a leader change", async () => {
    const cluster = await startCluster();
    const { clock, network } = cluster;
    const first = cluster.leader() as RunningKvNode;
    await clock.advance(3_000);
    await resolved(clock, first.node.write(grant(1, 60_000)));
    await clock.advance(12_000);
    network.cut(first.node.status().nodeId);
    const next = () =>
      cluster.nodes.find((each) => each !== first && each.node.status().leaderReady);
    await clock.advanceUntil(() => next() !== undefined);
    const second = next() as RunningKvNode;
    await resolved(clock, second.node.write(keepAlive(1)));
    const stamps = stampsIn(second);
    expect(stamps.length).toBeGreaterThan(3);
    expect(stamps).toEqual([...stamps].sort((a, b) => a - b));
    // Cluster time keeps advancing across the leader change.
    const spent = (stamps.at(-1) ?? 0) - (stamps[0] ?? 0);
    expect(spent).toBeGreaterThan(12_000);
  });
});

describe("KvNode.write with commands reserved for the leader", () => {
  it.each([
    {
      name: "an expire command",
      command: kv({ kind: "expire", leases: [{ id: 1, deadlineMs: 1 }] }),
    },
    { name: "a time entry", command: kv({ kind: "time" }) },
    { name: "a timestamped put", command: appendStamp(slab, put("k", "v"), 9_000_000) },
    {
      name: "a timestamped put with a TTL",
      command: appendStamp(slab, putFor("k", "v", 1), 9),
    },
    { name: "a timestamped lease grant", command: appendStamp(slab, grant(1, 1_000), 9_000_000) },
    {
      name: "a timestamp that precedes the operation",
      command: new Uint8Array([...appendStamp(slab, new Uint8Array(0), 9), ...put("k", "v")]),
    },
  ])("rejects $name from a client", async ({ command }) => {
    const leader = await startLeader();
    const refused = await settled(leader.node.write(command));
    expect(outcomeOf(refused)).toBe("INVALID_REQUEST rejected");
    await leader.clock.advance(100);
    expect(leader.store.lastStampMs).toBe(0);
    expect(leader.node.driver.time.newestStampMs).toBe(0);
  });
});

describe("KvNode.write with a feature gate", () => {
  const closed: FeatureGate = {
    refusal: (level) => new EngineError("VERSION_MISMATCH", `node 2 does not know level ${level}`),
  };

  it("refuses the commands of a level that a member lacks, and admits other writes", async () => {
    const leader = await startLeader();
    const node = new KvNode(leader.node.driver, leader.store, closed);
    for (const command of [
      putFor("k", "v", 1_000),
      grant(1, 1_000),
      kv({ kind: "compact", revision: 1 }),
      kv({ kind: "deleteRange", key: utf8("k"), rangeEnd: undefined }),
    ]) {
      expect(outcomeOf(await settled(node.write(command)))).toBe("VERSION_MISMATCH rejected");
    }
    expect(outcomeOf(await runUntilSettled(leader, node.write(put("k", "v"))))).toBe("resolved");
  });
});

describe("KvNode.write with commands that fail when applied", () => {
  it("rejects with the matching error code, and so does writeWith", async () => {
    const leader = await startLeader();
    const { node, clock } = leader;
    expect(outcomeOf(await runUntilSettled(leader, node.write(putBound("k", 9))))).toBe(
      "LEASE_NOT_FOUND rejected",
    );
    await resolved(clock, node.write(grant(9, 5_000)));
    const again = node.writeWith(grant(9, 5_000), () => "unseen");
    expect(outcomeOf(await runUntilSettled(leader, again))).toBe("LEASE_EXISTS rejected");
    const granted = await resolved(clock, node.write(grant(0, 5_000)));
    expect(granted.detail).toMatchObject({ kind: "lease", ttlMs: 5_000 });
  });
});

describe("KvNode.query", () => {
  const range = (revision: number): KvQuery => ({
    kind: "range",
    key: utf8("k"),
    rangeEnd: undefined,
    limit: 0,
    revision,
    keysOnly: false,
    countOnly: false,
    descending: false,
  });

  it("serves past revisions for encoded and decoded queries at every consistency level", async () => {
    const leader = await startLeader();
    const { node, clock } = leader;
    await resolved(clock, node.write(put("k", "1")));
    await resolved(clock, node.write(put("k", "2")));
    for (const consistency of ["linearizable", "lease", "eventual"] as const) {
      const past = await resolved(clock, node.query(encodeKvQuery(range(1)), { consistency }));
      expect(past.kind === "range" && text(past.entries[0]?.value)).toBe("1");
      const present = await resolved(clock, node.query(range(0), { consistency }));
      expect(present.kind === "range" && text(present.entries[0]?.value)).toBe("2");
    }
  });

  it("rejects a malformed query, a compacted revision and a future revision", async () => {
    const leader = await startLeader();
    const { node, clock } = leader;
    for (const value of ["1", "2", "3"]) await resolved(clock, node.write(put("k", value)));
    await resolved(clock, node.write(kv({ kind: "compact", revision: 2 })));
    expect(outcomeOf(await settled(node.query(Uint8Array.of(0xff))))).toBe(
      "INVALID_REQUEST rejected",
    );
    expect(outcomeOf(await runUntilSettled(leader, node.query(range(1))))).toBe(
      "COMPACTED rejected",
    );
    expect(outcomeOf(await runUntilSettled(leader, node.query(range(9))))).toBe(
      "INVALID_REQUEST rejected",
    );
  });

  it("reports a lease's remaining TTL in cluster time, on followers too", async () => {
    const cluster = await startCluster();
    const { clock } = cluster;
    await resolved(clock, (cluster.leader() as RunningKvNode).node.write(grant(7, 10_000)));
    await clock.advance(3_000);
    for (const { node } of cluster.nodes) {
      const query = { kind: "leaseTimeToLive", id: 7, keys: true } as const;
      const status = await resolved(clock, node.query(query, { consistency: "eventual" }));
      expect(status).toMatchObject({ kind: "lease", id: 7, ttlMs: 10_000, keys: [] });
      const remainingMs = status.kind === "lease" ? status.remainingMs : 0;
      expect(remainingMs).toBeGreaterThan(6_950);
      expect(remainingMs).toBeLessThan(7_050);
    }
  });
});

describe("automatic compaction in KvNode", () => {
  it("compacts history older than the retention period on all nodes", async () => {
    const cluster = await startCluster({ historyRetentionMs: 2_000 });
    const { clock, nodes } = cluster;
    for (const value of ["1", "2", "3"]) {
      const leader = cluster.leader() as RunningKvNode;
      await resolved(clock, leader.node.write(put("k", value)));
      await clock.advance(500);
    }
    expect(nodes.map(({ store }) => store.oldestRevision)).toEqual([0, 0, 0]);
    await clock.advance(4_000);
    expect(nodes.map(({ store }) => store.oldestRevision)).toEqual([3, 3, 3]);
  });

  it("compacts history that exceeds the store's limits", async () => {
    const store = new KvStateMachine({ historyEventsMax: 100 });
    const { node, clock } = await startLeader({ store });
    for (let at = 0; at < 300; at += 1) node.write(put("k", `${at}`)).catch(() => undefined);
    await clock.advance(500);
    expect(store.revision).toBe(300);
    expect(store.oldestRevision).toBeGreaterThan(200);
    expect(node.driver.metrics().compactions).toBe(1);
  });
});
