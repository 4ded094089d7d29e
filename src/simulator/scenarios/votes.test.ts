// @group long
import { describe, expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { parcelsOf } from "../testing/message-gate.ts";
import { Script } from "../testing/script.ts";

describe("voting under faults", () => {
  it.each(["process", "power"] as const)(
    "never votes twice after crashing before the vote is synced (%s)",
    async (how) => {
      const script = await Script.startCalm();
      const dead = await script.leader();
      const [first, voter] = script.others(dead);
      dead.crash("process");
      voter!.disk.slowness = 300;
      script.letCampaign(first!);
      const asked = script.gate.collect(parcelsOf("requestVote", { to: voter! }), {
        letPass: true,
      });
      await script.until("the first request", () => asked.parcels.length > 0);
      await script.advance(5);
      voter!.crash(how);
      voter!.disk.slowness = 1;
      expect(script.status(first!).role).toBe("candidate");
      const { term } = script.status(first!);
      script.separate([first!], script.others(first!));
      script.gate.clear();
      script.letCampaign(dead);
      dead.start();
      voter!.start();
      await script.until("recovery", () => voter!.kv !== undefined);
      // The unsynced vote may have reached the disk anyway, in which case it counts.
      const hasVoted = script.status(voter!).term === term;
      const again = script.gate.collect(parcelsOf("requestVote", { to: voter! }), {
        letPass: true,
      });
      await script.leader([dead]);
      const terms = again.parcels.map(({ message }) => "term" in message && message.term);
      expect(terms.includes(term)).toBe(!hasVoted);
      await script.end();
    },
  );

  it("repeats the same vote after restarting before the response was sent", async () => {
    const script = await Script.startCalm();
    const dead = await script.leader();
    const [candidate, voter] = script.others(dead);
    dead.crash("process");
    const only = script.letCampaign(candidate!);
    const asked = script.gate.collect(parcelsOf("requestVote"), { letPass: true });
    const votes = script.gate.collect(parcelsOf("requestVoteResponse"), { letPass: false });
    await script.until("a vote", () => votes.parcels.length > 0);
    only();
    script.gate.drop(parcelsOf("preVote"));
    voter!.crash("power");
    voter!.start();
    // After a restart, a node withholds its vote as if it had just heard from a leader.
    await script.advance(3 * script.electionTimeoutMs);
    script.cluster.network.deliver(asked.parcels[0]!);
    await script.until("the repeated vote", () => votes.parcels.length > 1);
    const [before, again] = votes.parcels.map(({ message }) => message);
    expect(before).toMatchObject({ kind: "requestVoteResponse", granted: true });
    expect(again).toEqual(before);
    await script.end();
  });

  it("reliably elects a leader when all nodes start at the same moment", async () => {
    const script = await Script.startCalm({
      voters: 4,
      network: { latencyMs: 80, jitterMs: 0.01, reorder: false },
      disk: { syncMs: 0.01, segmentBytes: 64 * 1024 },
    });
    for (let round = 0; round < repeats(100); round += 1) {
      for (const node of script.cluster.nodes) node.crash("process");
      for (const node of script.cluster.nodes) node.start();
      const elected = () => script.cluster.leader?.kv?.driver.status().leaderReady === true;
      await script.until("a leader", elected, 12 * script.electionTimeoutMs);
    }
    await script.end();
  });

  it("elects a leader when one node has a long log from an old term and another has a short log from a newer term", async () => {
    const script = await Script.startCalm({ voters: 5 });
    const leader = await script.leader();
    const [companion, ...rest] = script.others(leader);
    const [stray, ...lost] = rest;
    script.separate([leader, companion!], rest);
    script.put(leader, "x", "not committed", 60_000);
    // Pre-votes succeed but votes are dropped, so the term keeps rising.
    const stopDropping = script.gate.drop(parcelsOf("requestVote"));
    await script.until("a high term", () => script.status(stray!).term >= 8, 120_000);
    for (const node of lost) node.crash("power");
    stopDropping();
    expect(script.status(stray!).term - script.status(leader).term).toBeGreaterThan(5);
    expect(script.status(stray!).last.index).toBeLessThan(script.status(leader).last.index);
    script.cluster.network.heal();
    const long = [leader, companion!];
    await script.until(
      "a leader with the long log",
      () => long.some((node) => node.kv?.driver.status().leaderReady === true),
      20 * script.electionTimeoutMs,
    );
    await script.end();
  });
});
