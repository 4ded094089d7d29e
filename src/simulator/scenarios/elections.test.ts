// @group long
import { describe, expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { quietPlan, Script } from "../testing/script.ts";

const minuteMs = 60_000;
/** A light workload for long-running scenarios. */
const unhurried = { workload: { ...quietPlan.workload, thinkMs: 200 } };

describe("leader election under faults", () => {
  it("lets a long-isolated node return without starting a new term", async () => {
    const raft = { ...quietPlan.raft, electionTimeoutMs: 2_000, heartbeatIntervalMs: 600 };
    const script = await Script.startCalm({ raft });
    const leader = await script.leader();
    const [lost, other] = script.others(leader);
    script.separate([lost!], [leader, other!]);
    await script.advance(repeats(60) * minuteMs);
    const { term } = script.status(leader);
    script.cluster.network.heal();
    await script.until("following", () => script.status(lost!).leaderId === leader.id);
    await script.advance(10 * script.electionTimeoutMs);
    expect(script.status(leader)).toMatchObject({ role: "leader", term });
    await script.end();
  });

  it("replaces a leader that receives no messages", async () => {
    const script = await Script.start();
    const leader = await script.leader();
    script.deafen(leader);
    await script.until(
      "the leader to step down",
      () => script.status(leader).role !== "leader",
      2_000,
    );
    const next = await script.leader(script.others(leader));
    expect(script.status(next).term).toBeGreaterThan(script.status(leader).term - 1);
    await script.end();
  });

  it("keeps the term stable when a follower receives no messages", async () => {
    const script = await Script.start(unhurried);
    const leader = await script.leader();
    const [deaf] = script.others(leader);
    const { term } = script.status(leader);
    script.deafen(deaf!);
    await script.advance(60 * script.electionTimeoutMs);
    expect(script.status(leader)).toMatchObject({ role: "leader", term });
    expect(script.status(deaf!).term).toBe(term);
    await script.end();
  });

  it("elects a new leader although the old one still reaches one voter", async () => {
    const script = await Script.start({ voters: 5 });
    const leader = await script.leader();
    const [bridge, a, b, c] = script.others(leader);
    script.separate([leader], [a!, b!, c!]);
    const quorum = [bridge!, a!, b!, c!];
    const next = await script.leader(quorum);
    expect(script.status(next).term).toBeGreaterThan(script.status(leader).term - 1);
    await script.end();
  });

  it("keeps a stable leader when three nodes are connected in a chain (Cloudflare 2020 outage)", async () => {
    const script = await Script.start(unhurried);
    const leader = await script.leader();
    const [middle, far] = script.others(leader);
    script.separate([leader], [far!]);
    await script.advance(20 * script.electionTimeoutMs);
    const stable = await script.leader();
    const { term } = script.status(stable);
    await script.advance(40 * script.electionTimeoutMs);
    expect(script.status(stable)).toMatchObject({ role: "leader", term });
    expect([leader, middle]).toContain(stable);
    await script.end();
  });

  it("turns a long-paused leader into a follower", async () => {
    const script = await Script.start();
    const leader = await script.leader();
    leader.process?.pause(10 * script.electionTimeoutMs);
    const next = await script.leader(script.others(leader));
    await script.until(
      "following",
      () => leader.kv?.driver.status().leaderId === next.id,
      20 * script.electionTimeoutMs,
    );
    await script.end();
  });

  it("transfers leadership in one election when the leader's disk syncs take five seconds", async () => {
    const script = await Script.start();
    const leader = await script.leader();
    const { term } = script.status(leader);
    leader.disk.slowness = 5_000;
    const next = await script.leader(script.others(leader));
    await script.advance(5_000);
    expect(script.status(next)).toMatchObject({ role: "leader", term: term + 1 });
    await script.end();
  });

  it("keeps a healthy leader when disk syncs take five seconds on a majority", async () => {
    const script = await Script.start();
    const leader = await script.leader();
    const { term } = script.status(leader);
    for (const node of script.others(leader)) node.disk.slowness = 5_000;
    await script.advance(20_000);
    expect(script.status(leader)).toMatchObject({ role: "leader", term });
    await script.end();
  });

  it.each([["crashed"], ["deaf"], ["mute"], ["isolated"]] as const)(
    "makes progress with a healthy quorum while the other nodes stay %s",
    async (how) => {
      const broken = [
        { id: 1, how },
        { id: 4, how },
      ];
      const script = await Script.start({ voters: 5, ending: { kind: "quorumOnly", broken } });
      await script.end();
    },
  );
});
