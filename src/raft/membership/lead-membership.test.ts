import { describe, expect, it } from "vitest";
import {
  type Arranged,
  arrangeLeader,
  type DrivenNode,
} from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  at,
  change,
  changeEntry,
  inTerm,
  matched,
} from "../../../test/raft/support/messages.ts";
import type { Effects } from "../effects.ts";

function answer(leader: DrivenNode, from: number, index: number, round = 1): Effects {
  const { term } = leader.status;
  const position = [leader.node.termAt(at(index)) ?? term, index] as const;
  return leader.receive(from, appendAnswer({ term, round, result: matched(position) }));
}

/** A term 1 leader whose noop is committed and acknowledged by every voter. */
function ready(arranged: Arranged): DrivenNode {
  const leader = arrangeLeader(arranged);
  for (const peer of arranged.voters!.slice(1)) answer(leader, peer, 1);
  return leader;
}

const payloads = ({ append }: Effects) =>
  append.map(({ payload }) => (payload.kind === "config" ? payload.change : payload.kind));

describe("the exit from a joint configuration", () => {
  it("is proposed as soon as both halves have committed the joint entry", () => {
    const leader = ready({ voters: [1, 2, 3, 4, 5] });
    leader.change(change.remove(2, 3));
    leader.persist();
    // a majority of the incoming half, but only two of five outgoing voters
    expect(payloads(answer(leader, 4, 2))).toEqual([]);
    const { append, configuration } = answer(leader, 2, 2);
    expect(append).toEqual([changeEntry([1, 3], change.leave)]);
    expect(configuration).toMatchObject({ logId: { index: 3 }, outgoingVoters: undefined });
  });

  it("is proposed by a new leader that inherits the joint configuration, after its noop commits", () => {
    const leader = arrangeLeader({ id: 4, voters: [1, 2, 3], outgoing: [1, 4, 5] });
    expect(leader.status.changeOutstanding).toBe(true);
    answer(leader, 1, 1);
    expect(payloads(leader.tick(10))).toEqual([]);
    expect(payloads(answer(leader, 5, 1))).toEqual([]);
    expect(payloads(answer(leader, 2, 1))).toEqual([change.leave]);
    expect(payloads(leader.tick(10))).toEqual([]); // proposed only once
  });

  it("waits for a leadership transfer to finish", () => {
    const leader = ready({ voters: [1, 2, 3, 4, 5] });
    leader.change(change.remove(2, 3));
    leader.persist();
    leader.step({ kind: "transfer", requestId: leader.nextRequest(), target: 4 as never });
    answer(leader, 2, 2);
    expect(payloads(answer(leader, 4, 2))).toEqual([]);
    leader.nowMs += 1000;
    for (const peer of [2, 4, 5]) answer(leader, peer, 2);
    expect(payloads(leader.tick())).toEqual([change.leave]);
  });
});

describe("a removed leader", () => {
  function removing(): DrivenNode {
    const leader = ready({ voters: [1, 2, 3, 4] });
    leader.change(change.remove(1));
    leader.persist();
    return leader;
  }

  it("commits its removal without counting itself, then hands over to the most up-to-date voter", () => {
    const leader = removing();
    leader.propose("a");
    answer(leader, 2, 2);
    answer(leader, 3, 3);
    expect(leader.status).toMatchObject({ role: "leader", commitIndex: 2 });
    expect(leader.propose("b").replies).toMatchObject([
      { refusal: { code: "LEADER_CHANGED", message: "leadership is being transferred to 3" } },
    ]);
  });

  it("sends TimeoutNow once the successor is up to date, and leads until the successor takes over", () => {
    const leader = removing();
    answer(leader, 2, 2);
    expect(answer(leader, 3, 2).send).toContainEqual({
      to: 2,
      message: { kind: "timeoutNow", term: inTerm(1) },
    });
    expect(leader.status.role).toBe("leader");
  });

  it("skips a successor that has not responded recently", () => {
    const leader = removing();
    answer(leader, 4, 2);
    leader.nowMs += 1001;
    answer(leader, 2, 1);
    const { send } = answer(leader, 3, 2);
    expect(send).toContainEqual({ to: 3, message: { kind: "timeoutNow", term: inTerm(1) } });
  });

  it("steps down, without emitting a transfer reply, if the transfer times out", () => {
    const leader = removing();
    for (const peer of [2, 3]) answer(leader, peer, 2);
    leader.nowMs += 999;
    for (const peer of [2, 3]) answer(leader, peer, 2);
    leader.tick();
    expect(leader.status.role).toBe("leader");
    expect(leader.tick(1)).toMatchObject({
      replies: [],
      roleChange: {
        role: "learner",
        code: "removed",
        reason: "removed by entry 2, and node 2 did not take over within 1000 ms",
      },
    });
  });

  it("stops lease reads once it appends its removal, since the remaining voter may act alone", () => {
    const leader = arrangeLeader({ voters: [1, 2] });
    answer(leader, 2, 1);
    leader.step({ kind: "applied", upTo: at(1) });
    expect(leader.node.leaseHolds(leader.nowMs)).toBe(true);
    leader.change(change.remove(1));
    expect(leader.node.leaseHolds(leader.nowMs)).toBe(false);
  });

  it("steps down if it cannot reach a majority of the remaining voters (check-quorum)", () => {
    const leader = ready({ voters: [1, 2, 3] });
    leader.change(change.remove(1));
    leader.nowMs += 1001;
    answer(leader, 2, 1);
    leader.tick();
    // node 3 is silent, and the removal is not committed
    expect(leader.status.role).toBe("follower");
  });
});

describe("automatic promotion", () => {
  function promoted(voters: number[], learners: number[], caughtUp: Record<number, number>) {
    const leader = ready({ voters, learners, options: { promotionLagMax: 5 } });
    leader.propose("a", "b", "c", "d", "e", "f", "g");
    leader.persist();
    for (const [peer, index] of Object.entries(caughtUp)) answer(leader, Number(peer), index);
    return leader.tick(10);
  }

  it.each([
    {
      name: "one learner to join two voters",
      voters: [1, 2],
      learners: [3],
      caughtUp: { 3: 8 },
      ids: [3],
    },
    {
      name: "two learners to join one voter",
      voters: [1],
      learners: [3, 4],
      caughtUp: { 3: 8, 4: 8 },
      ids: [3, 4],
    },
    {
      name: "no learner if that would make four voters",
      voters: [1, 2, 3],
      learners: [4],
      caughtUp: { 4: 8 },
      ids: [],
    },
    {
      name: "the more up-to-date of two learners",
      voters: [1, 2],
      learners: [3, 4],
      caughtUp: { 3: 7, 4: 8 },
      ids: [4],
    },
    {
      name: "the lower id of two equal learners",
      voters: [1, 2],
      learners: [3, 4],
      caughtUp: { 4: 8, 3: 8 },
      ids: [3],
    },
    {
      name: "as many learners as leave an odd number of voters",
      voters: [1, 2],
      learners: [3, 4, 5, 6],
      caughtUp: { 3: 7, 4: 8, 5: 8, 6: 8 },
      ids: [4, 5, 6],
    },
    { name: "no lagging learner", voters: [1, 2], learners: [3], caughtUp: { 3: 2 }, ids: [] },
    { name: "no unresponsive learner", voters: [1, 2], learners: [3], caughtUp: {}, ids: [] },
  ])("promotes $name", ({ voters, learners, caughtUp, ids }) => {
    const effects = promoted(voters, learners, caughtUp);
    const nodeIds = ids as never[];
    const expected = { kind: "batchPromote", nodeIds, status: "active" };
    expect(payloads(effects)).toEqual(ids.length === 0 ? [] : [expected]);
    expect(effects.replies).toEqual([]);
  });

  it.each([
    { name: "prefers a zone without voters", zones: { 1: "a", 2: "b", 3: "a", 4: "c" }, ids: [4] },
    {
      name: "picks learners from different zones",
      zones: { 1: "a", 3: "b", 4: "b", 5: "c" },
      ids: [3, 5],
    },
  ])("spreads voters across zones: $name", ({ zones, ids }) => {
    const all = Object.keys(zones).map(Number);
    const learners = all.filter((id) => id > 2);
    const voters = all.filter((id) => id <= 2);
    const leader = ready({ voters, learners, zones });
    for (const peer of learners) answer(leader, peer, 1);
    expect(payloads(leader.tick(10))).toEqual([
      { kind: "batchPromote", nodeIds: ids, status: "active" },
    ]);
  });

  it("waits for the noop and any pending change to commit, and can be disabled", () => {
    const early = arrangeLeader({ voters: [1, 2], learners: [3] });
    answer(early, 3, 1);
    expect(payloads(early.tick(10))).toEqual([]);
    answer(early, 2, 1);
    early.change(change.add(4));
    expect(payloads(early.tick(10))).toEqual([]);
    early.persist();
    answer(early, 2, 2);
    expect(payloads(early.tick(10))).toEqual([]); // node 3 does not have the latest configuration
    answer(early, 3, 2);
    expect(payloads(early.tick(10))).toHaveLength(1);

    const off = ready({ voters: [1, 2], learners: [3], options: { autoPromote: false } });
    answer(off, 3, 1);
    expect(payloads(off.tick(10))).toEqual([]);
  });

  it("never promotes a read-only learner", () => {
    const leader = ready({ voters: [1, 2] });
    leader.change(change.add(3, "readOnly"));
    leader.persist();
    for (const peer of [2, 3]) answer(leader, peer, 2, 2);
    expect(leader.status).toMatchObject({ commitIndex: 2 });
    expect(payloads(leader.tick(10))).toEqual([]);
  });
});
