import { describe, expect, it } from "vitest";
import type { AppendEntries } from "../../raft/message.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { Parcel } from "../network/network.ts";
import { type ParcelFilter, parcelsOf } from "../testing/message-gate.ts";
import { quietPlan, Script } from "../testing/script.ts";

const range = (term: number, count: number) => Array.from({ length: count }, () => term);

/** Matches AppendEntries requests with an entry that satisfies `which`. */
function appends(
  ends: Parameters<typeof parcelsOf>[1],
  which: (entry: AppendEntries["entries"][number]) => boolean = () => true,
): ParcelFilter {
  const matches = parcelsOf("appendEntries", ends);
  return (parcel) => matches(parcel) && (parcel.message as AppendEntries).entries.some(which);
}

const termAt = (node: SimulatedNode, index: number) => node.mirror.written.termAt(index);

describe("replication under faults", () => {
  it("does not commit an earlier term's entry by counting replicas (Figure 8)", async () => {
    const raft = { ...quietPlan.raft, appendEntriesMax: 1 };
    const script = await Script.startCalm({ voters: 5, raft });
    const s1 = await script.leader();
    const [s2, s3, s4, s5] = script.others(s1);
    await script.replicated();
    // (a) The entry is on S1 and S2.
    script.separate([s1, s2!], [s3!, s4!, s5!]);
    const { last, term } = script.status(s1);
    const index = last.index + 1;
    script.put(s1, "x", "of an earlier term", 60_000);
    await script.until("the entry on S2", () => s2!.mirror.durable.termAt(index) === term);
    // (b) S5 is elected by S3 and S4, but its own entry reaches no other node.
    s1.crash("process");
    script.letCampaign(s5!);
    script.gate.drop(appends({ from: s5! }));
    const leadsOn = (node: SimulatedNode) => () => node.kv?.driver.status().role === "leader";
    await script.until("S5 to lead", leadsOn(s5!));
    await script.until("S5's entry", () => s5!.mirror.durable.lastIndex >= index);
    s5!.crash("process");
    await script.advance(50);
    // (c) S1 is re-elected and replicates the old entry to a majority, but no new ones.
    script.cluster.network.heal();
    s1.start();
    script.gate.clear();
    script.letCampaign(s1);
    script.gate.drop(appends({ from: s1 }, (entry) => entry.term > term));
    await script.until("S1 to lead", leadsOn(s1));
    const holders = () => [s1, s2!, s3!, s4!].filter((node) => termAt(node, index) === term);
    await script.until("the entry on a majority", () => holders().length === 4);
    await script.advance(5 * script.electionTimeoutMs);
    expect(script.status(s1)).toMatchObject({ role: "leader", commitIndex: index - 1 });
    // (d) S5 returns and overwrites the entry, which was never acknowledged.
    s1.crash("process");
    s5!.start();
    script.gate.clear();
    script.letCampaign(s5!);
    await script.leader([s5!]);
    expect(termAt(s5!, index)).toBeGreaterThan(term);
    await script.end();
  });

  it("repairs the six follower logs in Figure 7 with one probe per term", async () => {
    const leaderLog = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
    const followers = [
      leaderLog.slice(0, 9),
      leaderLog.slice(0, 4),
      [...leaderLog, 6],
      [...leaderLog, 7, 7],
      [...range(1, 3), ...range(4, 4)],
      [...range(1, 3), ...range(2, 3), ...range(3, 5)],
    ];
    const script = await Script.withLogs([leaderLog, ...followers], 7);
    const leader = script.node(1);
    script.letCampaign(leader);
    const conflicts = new Map<number, number>();
    const conflict = (parcel: Parcel) =>
      parcel.message.kind === "appendEntriesResponse" && parcel.message.result.kind === "conflict";
    const refused = script.gate.collect(conflict, { letPass: true });
    for (const node of script.cluster.nodes) node.start();
    await script.leader([leader]);
    const { last } = script.status(leader);
    const same = () =>
      script.others(leader).every((node) => node.kv?.store.lastApplied === last.index);
    await script.until("equal logs", same);
    for (const node of script.others(leader)) {
      for (let index = 1; index <= last.index; index += 1) {
        expect(termAt(node, index)).toBe(termAt(leader, index));
      }
    }
    for (const { from } of refused.parcels) conflicts.set(from, (conflicts.get(from) ?? 0) + 1);
    expect(Math.max(...conflicts.values())).toBeLessThanOrEqual(3);
    await script.end();
  });

  it("does not truncate the log for a delayed, shorter request", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    const [follower] = script.others(leader);
    const early = script.gate.collect(appends({ to: follower! }), { letPass: true });
    const first = script.put(leader, "x", "1");
    await script.until("the first write", () => first.status === "ok");
    early.stop();
    // Keep the entries uncommitted, or the follower's own check would catch the truncation.
    for (const node of script.others(leader, follower!)) script.separate([leader], [node]);
    script.gate.drop(parcelsOf("appendEntriesResponse", { from: follower! }));
    for (const value of ["2", "3", "4"]) script.put(leader, "x", value, 60_000);
    const { last } = script.status(leader);
    await script.until("the entries", () => follower!.mirror.durable.lastIndex > last.index);
    const length = follower!.mirror.written.lastIndex;
    for (const parcel of early.parcels) script.cluster.network.deliver(parcel);
    await script.advance(20);
    expect(follower!.mirror.written.lastIndex).toBe(length);
    expect(script.status(follower!).last.index).toBe(length);
    await script.end();
  });

  it("ignores a stale rejection that arrives after a newer success", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    const [follower] = script.others(leader);
    const refusal = (parcel: Parcel) =>
      parcel.from === follower!.id &&
      parcel.message.kind === "appendEntriesResponse" &&
      parcel.message.result.kind === "conflict";
    const refused = script.gate.collect(refusal, { letPass: true });
    script.cluster.network.cut(leader.id, follower!.id);
    for (const value of ["1", "2", "3"]) {
      const write = script.put(leader, "x", value);
      await script.until("the write", () => write.status === "ok");
    }
    script.cluster.network.mend(leader.id, follower!.id);
    const peer = () => script.status(leader).peers.find(({ id }) => id === follower!.id)!;
    const caughtUp = () => peer().matchIndex === script.status(leader).last.index;
    await script.until("the follower to catch up", caughtUp);
    expect(refused.parcels.length).toBeGreaterThan(0);
    const before = peer();
    for (const parcel of refused.parcels) script.cluster.network.deliver(parcel);
    expect(peer()).toMatchObject({ state: "replicate", matchIndex: before.matchIndex });
    expect(peer().nextIndex).toBe(before.nextIndex);
    await script.end();
  });

  it("does not mark new entries durable when a slow write of the entries they replaced completes", async () => {
    const script = await Script.startCalm({ voters: 5 });
    const old = await script.leader();
    // Let the leader finish recording the members' identities.
    await script.advance(1_000);
    const [slow, ...rest] = script.others(old);
    script.separate([old, slow!], rest);
    slow!.disk.slowness = 40_000;
    for (const value of ["1", "2", "3"]) script.put(old, "x", value, 60_000);
    const { last } = script.status(old);
    await script.until("the entries", () => slow!.mirror.written.lastIndex === last.index + 3);
    old.crash("process");
    script.cluster.network.heal();
    // The new leader's first entry directly follows the prefix that both logs share.
    script.letCampaign(rest[0]!);
    const next = await script.leader(rest);
    const { term } = script.status(next);
    const index = last.index + 1;
    await script.until("the entry to be overwritten", () => termAt(slow!, index) === term);
    expect(slow!.mirror.durable.lastIndex).toBe(last.index);
    // The write already in flight stays slow.
    slow!.disk.slowness = 1;
    const landed = () => slow!.mirror.durable.lastIndex > last.index;
    await script.until("the first write to finish", landed, 200_000);
    expect(slow!.mirror.durable.termAt(index)).not.toBe(term);
    expect(script.status(slow!).durableIndex).toBeLessThan(index);
    await script.advance(3 * script.electionTimeoutMs);
    await script.end();
  });
});
