// @group long
import { describe, expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { Prng } from "../prng.ts";
import { Script, type TrackedCall } from "../testing/script.ts";

const ended = ({ status }: TrackedCall) => status !== "pending";
const smallSegments = { syncMs: 2, segmentBytes: 8 * 1024 };

describe("a cluster under disk faults", () => {
  it("loses no acknowledged write in a power loss during heavy writing", async () => {
    const script = await Script.startCalm({ disk: { syncMs: 3, segmentBytes: 16 * 1024 } });
    const random = new Prng(51);
    const acknowledged = new Map<string, string>();
    for (let round = 0; round < repeats(25); round += 1) {
      const leader = await script.leader();
      const calls: [string, string, TrackedCall][] = [];
      for (let i = 0; i < 12; i += 1) {
        const key = `key ${random.between(1, 200)}.${round}`;
        const value = `${round}.${i} `.repeat(random.between(1, 400));
        calls.push([key, value, script.put(leader, key, value)]);
        await script.advance(random.uniform(0, 3));
      }
      for (const node of script.cluster.nodes) node.crash("power");
      for (const [key, value, { status }] of calls)
        if (status === "ok") acknowledged.set(key, value);
      for (const node of script.cluster.nodes) node.start();
      const next = await script.leader();
      for (const [key, value] of acknowledged) {
        const read = script.get(next, key, "linearizable");
        await script.until("the read", () => ended(read));
        if (read.value === value) continue;
        // A later write with an unknown outcome took effect, so expect its value from now on.
        expect(calls.filter(([called]) => called === key).map(([, put]) => put)).toContain(
          read.value,
        );
        acknowledged.set(key, read.value!);
      }
    }
    expect(acknowledged.size).toBeGreaterThan(repeats(20));
    await script.end();
  });

  it.each([
    { part: "any" as const, name: "anywhere in a sealed log" },
    { part: "head" as const, name: "in a segment's first batch" },
  ])("refuses to start with a flipped bit $name", async ({ part }) => {
    for (let seed = 1; seed <= repeats(8); seed += 1) {
      const script = await Script.startCalm({ seed, disk: smallSegments });
      const leader = await script.leader();
      for (let i = 0; i < 10; i += 1) {
        const write = script.put(leader, "x", `${i}`.repeat(700));
        await script.until("a write", () => ended(write));
      }
      await script.advance(100);
      const [damaged] = script.others(leader);
      expect(damaged!.damage(part)).toBe(true);
      damaged!.start();
      await script.until("the node to exit", () => damaged!.process === undefined);
      const trace = script.cluster.world.trace.tail(4_000).join("\n");
      expect(trace).toMatch(/ends {2}.*\/data\/log\/\d+\.log is damaged at byte \d+/);
      const write = script.put(leader, "x", "still available");
      await script.until("another write", () => ended(write));
      expect(write.status).toBe("ok");
      await script.end();
    }
  });

  it("never persists a commit index before its entries", async () => {
    let hits = 0;
    // In one of these runs, the replacing entry falls on a segment boundary.
    for (let writes = 1; writes <= 14; writes += 1) {
      const script = await Script.startCalm({ seed: writes, voters: 5, disk: smallSegments });
      const old = await script.leader();
      const [victim, ...rest] = script.others(old);
      for (let i = 0; i < writes; i += 1) {
        const write = script.put(old, "x", `${i}`);
        await script.until("a write", () => ended(write));
      }
      script.separate([old, victim!], rest);
      const { last } = script.status(old);
      script.put(old, "x", "replaced", 60_000);
      await script.until("the entry", () => victim!.mirror.durable.lastIndex > last.index);
      old.crash("process");
      script.cluster.network.heal();
      script.letCampaign(rest[0]!);
      const late = script.gate.drop(
        ({ to, message }) =>
          to === victim!.id && message.kind === "appendEntries" && message.entries.length > 0,
      );
      // Commit the new term's entry before the victim receives it.
      await script.leader([rest[0]!]);
      victim!.disk.slowness = 20;
      late();
      const begun = () => victim!.disk.newestBatches.length === 1;
      for (let ms = 0; ms < 150 && !begun(); ms += 1) await script.advance(1);
      if (!begun()) continue;
      hits += 1;
      victim!.crash("power");
      victim!.disk.slowness = 1;
      victim!.start();
      await script.advance(script.electionTimeoutMs);
      await script.end();
    }
    expect(hits).toBeGreaterThan(0);
  });

  it("loses no acknowledged write when a power loss undoes a file rename", async () => {
    const script = await Script.startCalm({ voters: 1, disk: smallSegments });
    const node = await script.leader();
    const random = new Prng(58);
    for (let round = 0; round < repeats(60); round += 1) {
      let last: TrackedCall = { status: "ok" };
      let value = "";
      for (let i = random.between(1, 6); i > 0 && last.status === "ok"; i -= 1) {
        value = `${round}.${i} `.repeat(200);
        last = script.put(node, "x", value);
        await script.until("a write", () => ended(last));
      }
      await script.advance(random.uniform(0, 10));
      node.crash("power");
      node.start();
      await script.leader();
      const read = script.get(node, "x", "linearizable");
      await script.until("the read", () => ended(read));
      expect(read).toEqual({ status: "ok", value });
    }
    await script.end();
  });
});
