import { describe, expect, it } from "vitest";
import { arrangeLeader } from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  conflict,
  entries,
  inTerm,
  matched,
  noop,
} from "../../../test/raft/support/messages.ts";

describe("onAppendEntriesResponse", () => {
  it("does not count a rejection from an earlier term as a response to the current heartbeat round", () => {
    // The term 1 leader sends round 1, which is delayed. It steps down and wins term 2 with the
    // same peer's vote. The old request then arrives and is rejected with term 2, echoing round 1.
    // That must not confirm round 1 of term 2.
    const leader = arrangeLeader({ voters: [1, 2, 3], term: 1 });
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 1]), round: undefined }));
    leader.step({ kind: "applied", upTo: leader.node.commitIndex });
    leader.read();
    const stale = appendAnswer({ term: 2, result: { kind: "higherTerm" }, round: 2 });
    expect(leader.receive(3, stale).replies).toEqual([]);
    expect(leader.node.leaseHolds(leader.nowMs)).toBe(false);
    const fresh = appendAnswer({ term: 2, result: matched([2, 1]), round: 2 });
    expect(leader.receive(3, fresh).replies).toHaveLength(1);
    expect(leader.node.leaseHolds(leader.nowMs)).toBe(true);
  });

  it("does not count the rejection of an old request as contact with the peer", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], term: 1 });
    leader.nowMs += 900;
    leader.receive(2, appendAnswer({ term: 2, result: { kind: "higherTerm" } }));
    leader.tick(200);
    expect(leader.status.role).toBe("follower");
  });

  it("counts an out-of-band heartbeat response as contact without updating the peer's progress", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1, 1, 1] });
    const before = leader.status.peers[0];
    leader.nowMs += 900;
    const answer = appendAnswer({ term: 2, result: matched([0, 0]) });
    leader.receive(2, { ...answer, isPulse: true });
    expect(leader.status.peers[0]).toMatchObject({
      state: before?.state,
      nextIndex: before?.nextIndex,
    });
    leader.tick(200);
    expect(leader.status.role).toBe("leader");
  });

  it("probes only once for a duplicate rejection", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1, 1, 1, 1, 1, 1, 1] });
    const refusal = appendAnswer({ term: 2, result: conflict(4) });
    const first = leader.receive(2, refusal);
    expect(first.send.map((e) => e.message)).toMatchObject([{ prev: { term: 1, index: 3 } }]);
    expect(leader.receive(2, refusal).send).toEqual([]);
    expect(leader.status.peers[0]).toMatchObject({ state: "probe", nextIndex: 4 });
  });

  it("ignores a rejection that an earlier acknowledgment contradicts", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1, 1, 1] });
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 5]) }));
    leader.propose("a");
    const before = leader.status.peers[0];
    expect(leader.receive(2, appendAnswer({ term: 2, result: conflict(3) })).send).toEqual([]);
    expect(leader.status.peers[0]).toEqual(before);
  });

  it("does not probe endlessly when a peer has lost its log", () => {
    // The peer acknowledged 5 entries and now claims to have none. Replication cannot repair that.
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1, 1, 1] });
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 5]) }));
    const wiped = appendAnswer({ term: 2, result: conflict(1), round: 2 });
    for (let answers = 0; answers < 3; answers++) {
      expect(leader.receive(2, wiped).send).toEqual([]);
    }
  });

  it("returns to probing when an in-flight request was lost", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1] });
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 2]) }));
    leader.propose("a");
    leader.propose("b");
    const answer = leader.receive(2, appendAnswer({ term: 2, result: conflict(3), round: 2 }));
    expect(answer.send).toMatchObject([
      { message: { prev: { term: 2, index: 2 }, entries: [{ index: 3 }, { index: 4 }] } },
    ]);
    expect(leader.status.peers[0]).toMatchObject({ state: "probe", matchIndex: 2, nextIndex: 3 });
  });

  it("does not resend in-flight entries on responses to requests sent before a rejection", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], options: { appendEntriesMax: 1 } });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    const { send } = leader.propose("a", "b", "c");
    expect(send).toHaveLength(3);
    // "b" overtook "a". Both were then resent, and neither is durable on the peer yet.
    const refused = leader.receive(2, appendAnswer({ term: 1, result: conflict(2) }));
    expect(refused.send).toMatchObject([{ message: { prev: { index: 1 } } }]);
    const unwritten = appendAnswer({ term: 1, result: matched([1, 1]) });
    expect(leader.receive(2, unwritten).send).toEqual([]);
    expect(leader.status.peers[0]).toMatchObject({ state: "probe", nextIndex: 2 });
    // Newly durable entries advance the match index, whichever request the response belongs to.
    const written = appendAnswer({ term: 1, result: matched([1, 2]) });
    expect(leader.receive(2, written).send).toHaveLength(2);
  });

  it("resends in-flight entries once a later heartbeat round confirms where the logs match", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], options: { appendEntriesMax: 1 } });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    leader.propose("a", "b");
    leader.receive(2, appendAnswer({ term: 1, result: conflict(2) }));
    leader.tick(300);
    const answer = appendAnswer({ term: 1, result: matched([1, 1]), round: 2 });
    expect(leader.receive(2, answer).send).toHaveLength(2);
  });

  it.each([
    {
      name: "the end of the peer's shorter log",
      ours: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
      answer: conflict(5),
      next: 5,
    },
    {
      name: "the index after our last entry in the peer's term",
      ours: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
      answer: conflict(4, 4),
      next: 6,
    },
    {
      name: "the peer's first entry in a term that we do not have",
      ours: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
      answer: conflict(4, 2),
      next: 4,
    },
    {
      name: "the index after our last entry of an earlier term, if the peer's term starts later",
      ours: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
      answer: conflict(9, 3),
      next: 4,
    },
  ])("sends the next probe at $name (§5.3)", ({ ours, answer, next }) => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: ours, term: 7 });
    leader.receive(2, appendAnswer({ term: 8, result: answer }));
    expect(leader.status.peers[0]).toMatchObject({ state: "probe", nextIndex: next });
  });

  it("drops an acknowledgment of an entry that the leader does not have", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1] });
    leader.receive(2, appendAnswer({ term: 2, result: matched([1, 3]) }));
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 9]) }));
    expect(leader.status).toMatchObject({ droppedMessages: 2, commitIndex: 0 });
    expect(leader.status.peers[0]).toMatchObject({ matchIndex: 0 });
  });

  it("never decreases the match index", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1] });
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 3]) }));
    leader.receive(2, appendAnswer({ term: 2, result: matched([1, 1]) }));
    expect(leader.status.peers[0]).toMatchObject({ matchIndex: 3, nextIndex: 4 });
  });

  it("uses a response without a round number only for replication, not for reads or leases", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    const applied = leader.receive(
      2,
      appendAnswer({ term: 1, result: matched([1, 1]), round: undefined }),
    );
    expect(applied.apply).toEqual([noop([1, 1])]);
    leader.step({ kind: "applied", upTo: leader.node.commitIndex });
    expect(leader.node.leaseHolds(leader.nowMs)).toBe(false);
    leader.read();
    const second = appendAnswer({ term: 1, result: matched([1, 1]), round: undefined });
    expect(leader.receive(2, second).replies).toEqual([]);
  });

  it("steps down on a response from a later term (§5.1)", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    const effects = leader.receive(2, appendAnswer({ term: 9, result: { kind: "higherTerm" } }));
    expect(effects.hardState).toMatchObject({ term: 9, votedFor: undefined });
    expect(leader.status).toMatchObject({ role: "follower", term: inTerm(9) });
  });

  it("sends the next entries as soon as the in-flight window has space", () => {
    const options = { inflightMessagesMax: 1, appendEntriesMax: 2 };
    const leader = arrangeLeader({ voters: [1, 2, 3], options });
    leader.receive(2, appendAnswer({ term: 1, result: matched([1, 1]) }));
    expect(leader.propose("a", "b", "c").send).toHaveLength(1);
    const effects = leader.receive(2, appendAnswer({ term: 1, result: matched([1, 3]) }));
    expect(effects.send).toMatchObject([
      { message: { prev: { index: 3 }, entries: [{ index: 4 }] } },
    ]);
    expect(entries(4, [1])).toHaveLength(1);
  });

  it("reports a peer that lost acknowledged entries, unless the evidence is a stale response", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], log: [1, 1, 1, 1] });
    leader.receive(2, appendAnswer({ term: 2, result: matched([2, 5]), round: 1 }));
    const answer = (round: number) => appendAnswer({ term: 2, result: conflict(3), round });
    expect(leader.receive(2, answer(1)).lostLog).toBeUndefined();
    leader.tick(100);
    expect(leader.receive(2, answer(2)).lostLog).toBe(2);
  });
});
