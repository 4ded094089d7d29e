import { beforeEach, describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { EngineError } from "../../base/errors.ts";
import { follow, outcomeOf } from "../../member/node/driver/testing/outcome.ts";
import { startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { Election, KV, type LeaderResponse, Lease, Lock } from "../../wire/proto/etcd.ts";

const bytes = (text: string): Buffer => Buffer.from(text);
describe("the etcd Lock service", () => {
  const name = bytes("jobs");
  let beds: readonly Bed[];
  let bed: Bed;

  beforeEach(async () => {
    const cluster = await startCluster();
    beds = Bed.ofCluster(cluster.nodes);
    // Use a follower: any member serves these calls.
    bed = beds.find(({ running }) => running !== cluster.leader())!;
    for (const ID of [0xan, 0xbn, 0xcn]) await bed.ask(Lease.method.leaseGrant, { ID, TTL: 600n });
  });

  const lock = (lease: bigint, signal?: AbortSignal) => {
    const standing = follow(bed.begin(Lock.method.lock, { name, lease }, { signal }));
    return {
      standing,
      until: () => bed.running.clock.advanceUntil(() => outcomeOf(standing()) !== "pending"),
    };
  };
  const pass = (): Promise<void> => bed.running.clock.advance(1_000);
  const keys = async (from = bed): Promise<unknown> => {
    const found = plain(await from.ask(KV.method.range, { key: name, rangeEnd: bytes("jobs0") }));
    return (found.answer as { kvs: { key: string }[] }).kvs.map(({ key }) => key);
  };

  it("grants the lock in arrival order, sharing the queue with Go clients", async () => {
    // Join the queue like the concurrency package of etcd's Go client.
    await bed.ask(KV.method.put, { key: bytes("jobs/c"), lease: 0xcn });
    const [first, second] = [lock(0xbn), lock(0xan)];
    await pass();
    expect([outcomeOf(first.standing()), outcomeOf(second.standing())]).toEqual([
      "pending",
      "pending",
    ]);
    expect(await keys()).toEqual(["jobs/a", "jobs/b", "jobs/c"]);
    await bed.ask(KV.method.deleteRange, { key: bytes("jobs/c") });
    await first.until();
    expect(plain(first.standing())).toMatchObject({ value: { answer: { key: "jobs/b" } } });
    await pass();
    expect(outcomeOf(second.standing())).toBe("pending");
    await bed.ask(Lock.method.unlock, { key: bytes("jobs/b") });
    await second.until();
    expect(plain(second.standing())).toMatchObject({ value: { answer: { key: "jobs/a" } } });
  });

  it("removes a waiter that disconnects", async () => {
    await lock(0xan).until();
    const caller = new AbortController();
    const second = lock(0xbn, caller.signal);
    const third = lock(0xcn);
    await pass();
    caller.abort(new EngineError("OUTCOME_UNKNOWN", "the caller is gone"));
    await second.until();
    await pass();
    expect(await keys()).toEqual(["jobs/a", "jobs/c"]);
    await bed.ask(Lock.method.unlock, { key: bytes("jobs/a") });
    await third.until();
    expect(plain(third.standing())).toMatchObject({ value: { answer: { key: "jobs/c" } } });
  });

  it("fails a waiting call when the node stops", async () => {
    await lock(0xan).until();
    const second = lock(0xbn);
    await pass();
    const { clock, node } = bed.running;
    const stoppedMs = clock.nowMs();
    void node.driver.close();
    await second.until();
    const stopped = { status: "UNAVAILABLE", text: "etcdserver: server stopped" };
    expect(second.standing()).toEqual({ kind: "resolved", value: stopped });
    expect(clock.nowMs() - stoppedMs).toBeLessThan(100);
    // The waiter keeps its queue entry and can resume on another node with the same lease.
    expect(await keys(beds.find((other) => other !== bed))).toEqual(["jobs/a", "jobs/b"]);
  });

  it("does not grant the lock to a waiter whose lease has ended", async () => {
    await lock(0xan).until();
    const second = lock(0xbn);
    await pass();
    await bed.ask(Lease.method.leaseRevoke, { ID: 0xbn });
    await bed.ask(Lock.method.unlock, { key: bytes("jobs/a") });
    await second.until();
    const lost = { status: "UNKNOWN", text: "mutex: session is expired" };
    expect(second.standing()).toEqual({ kind: "resolved", value: lost });
    expect(await keys()).toEqual([]);
  });
});

describe("the etcd Election service", () => {
  const name = bytes("scheduler");
  const { campaign, leader, observe, proclaim, resign } = Election.method;
  let bed: Bed;

  beforeEach(async () => {
    bed = await Bed.start();
  });

  const elected = async (value: string) => {
    const result = await bed.ask(campaign, { name, value: bytes(value) });
    if (!("answer" in result)) throw new Error(result.text);
    return result.answer.leader!;
  };
  const valueIn = ({ kv }: LeaderResponse): string => Buffer.from(kv!.value).toString();

  it("elects one leader at a time and lets it change its value", async () => {
    const first = await elected("a");
    const second = follow(bed.begin(campaign, { name, value: bytes("b") }));
    await bed.running.clock.advance(1_000);
    expect(outcomeOf(second())).toBe("pending");
    expect(await bed.ask(proclaim, { leader: first, value: bytes("c") })).toHaveProperty("answer");
    expect(plain(await bed.ask(leader, { name }))).toMatchObject({
      answer: { kv: { value: "c" } },
    });
    await bed.ask(resign, { leader: first });
    await bed.running.clock.advanceUntil(() => outcomeOf(second()) === "resolved");
    expect(plain(await bed.ask(leader, { name }))).toMatchObject({
      answer: { kv: { value: "b" } },
    });
    const late = await bed.ask(proclaim, { leader: first, value: bytes("d") });
    expect(late).toEqual({ status: "UNKNOWN", text: "election: not leader" });
  });

  it("keeps a candidate's queue position when it campaigns again with the same lease and a new value", async () => {
    const { lease, rev } = await elected("a");
    const again = await bed.ask(campaign, { name, lease, value: bytes("b") });
    expect(again).toMatchObject({ answer: { leader: { rev } } });
    expect(plain(await bed.ask(leader, { name }))).toMatchObject({
      answer: { kv: { value: "b" } },
    });
  });

  it("ignores a late resignation when the same lease has been elected again", async () => {
    const first = await elected("a");
    await bed.ask(resign, { leader: first });
    await bed.ask(campaign, { name, lease: first.lease, value: bytes("b") });
    expect(await bed.ask(resign, { leader: first })).toHaveProperty("answer");
    expect(plain(await bed.ask(leader, { name }))).toMatchObject({
      answer: { kv: { key: Buffer.from(first.key).toString(), value: "b" } },
    });
  });

  it("reports every leader and value to an observer", async () => {
    const seen: string[] = [];
    const observing = bed.open(observe, (answer) => seen.push(valueIn(answer)));
    observing.send({ name });
    const until = (count: number) => bed.running.clock.advanceUntil(() => seen.length >= count);
    await bed.running.clock.advance(100);
    const first = await elected("a");
    await until(1);
    await bed.ask(proclaim, { leader: first, value: bytes("b") });
    await until(2);
    await bed.ask(resign, { leader: first });
    await elected("c");
    await until(3);
    observing.close();
    expect(seen).toEqual(["a", "b", "c"]);
    expect(bed.running.node.watchMetrics().watches).toBe(0);
  });
});
