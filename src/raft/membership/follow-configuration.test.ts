import { describe, expect, it } from "vitest";
import {
  arrangeCandidate,
  arrangeLeader,
  configurationOf,
  DrivenNode,
} from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  change,
  changeEntry,
  conflict,
  logId,
  matched,
  noop,
  preVoteAnswer,
  requestVote,
  voteAnswer,
} from "../../../test/raft/support/messages.ts";
import { InvariantViolation } from "../../base/invariant.ts";
import type { MembershipConfiguration } from "./configuration.ts";

const snapshotOf = (node: DrivenNode, index: number, configuration: MembershipConfiguration) =>
  node.step({
    kind: "snapshotReceived",
    requestId: node.nextRequest(),
    lastIncluded: logId([1, index]),
    configuration,
  });

describe("a follower's configuration", () => {
  it("takes effect on append, before anything is committed (paper §6)", () => {
    const node = new DrivenNode({ id: 3, voters: [1, 2, 3] });
    const add = changeEntry([1, 1], change.add(4));
    const { configuration } = node.receive(1, appendEntries({ term: 1, from: 1, entries: [add] }));
    expect(configuration).toEqual({
      ...configurationOf({ voters: [1, 2, 3], learners: [4] }),
      logId: logId([1, 1]),
    });
    expect(node.status).toMatchObject({ changeOutstanding: true, commitIndex: 0 });
    expect(node.status.committedConfiguration.logId.index).toBe(0);
  });

  it("rolls back when a conflict truncates its entry", () => {
    const node = new DrivenNode({ id: 3, voters: [1, 2, 3] });
    const entries = [noop([1, 1]), changeEntry([1, 2], change.remove(1, 2))];
    node.receive(1, appendEntries({ term: 1, from: 1, entries }));
    expect(node.status.configuration.outgoingVoters).toEqual([1, 2, 3]);
    const next = appendEntries({ term: 2, from: 2, prev: [1, 1], entries: [noop([2, 2])] });
    expect(node.receive(2, next).configuration).toEqual(configurationOf({ voters: [1, 2, 3] }));
    expect(node.status.changeOutstanding).toBe(false);
  });

  it("is reported once per step, and only if it changed", () => {
    const node = new DrivenNode({ id: 3, voters: [1, 2, 3] });
    const entries = [noop([1, 1])];
    const request = appendEntries({ term: 1, from: 1, entries });
    expect(node.receive(1, request).configuration).toBeUndefined();
    const two = [changeEntry([1, 2], change.add(4)), changeEntry([1, 3], change.remove(4))];
    const more = appendEntries({ term: 1, from: 1, prev: [1, 1], entries: two });
    expect(node.receive(1, more).configuration?.logId).toEqual(logId([1, 3]));
    expect(node.receive(1, more).configuration).toBeUndefined();
  });

  it.each([
    { name: "a change to an unknown member", impossible: change.remove(9) },
    { name: "leaveJoint outside a joint configuration", impossible: change.leave },
  ])("halts the node on $name", ({ impossible }) => {
    const node = new DrivenNode({ id: 3, voters: [1, 2, 3] });
    const entries = [changeEntry([1, 1], impossible)];
    expect(() => node.receive(1, appendEntries({ term: 1, from: 1, entries }))).toThrow(
      InvariantViolation,
    );
  });

  it("is restored at startup, including an unfinished change", () => {
    const first = new DrivenNode({ id: 3, voters: [1, 2, 3] });
    expect(first.status.changeOutstanding).toBe(false);
    const bootJoint = new DrivenNode({ id: 3, voters: [1, 2, 3], outgoing: [3] });
    expect(bootJoint.status.changeOutstanding).toBe(true);
  });
});

describe("a node whose membership status changes", () => {
  it("may campaign a full election timeout after being promoted from learner", () => {
    const node = new DrivenNode({ id: 4, voters: [1, 2, 3], learners: [4] });
    node.tick(9000);
    const entries = [changeEntry([1, 1], change.promote(4))];
    const { roleChange } = node.receive(1, appendEntries({ term: 1, from: 1, entries }));
    expect(roleChange).toMatchObject({ role: "follower", code: "promoted", leaderId: 1 });
    node.tick(999);
    expect(node.status.role).toBe("follower");
    node.tick(1);
    expect(node.status.role).toBe("preCandidate");
  });

  it("stops campaigning when its promotion from learner is rolled back", () => {
    const node = new DrivenNode({ id: 4, voters: [1, 2, 3], learners: [4] });
    const entries = [changeEntry([1, 1], change.promote(4))];
    node.receive(1, appendEntries({ term: 1, from: 1, entries }));
    node.receive(2, appendEntries({ term: 2, from: 2, entries: [noop([2, 1])] }));
    node.tick(9000);
    expect(node.status).toMatchObject({ role: "learner", term: 2 });
  });

  it("may campaign as a removed voter only until its removal is committed (§4.2.2)", () => {
    const node = new DrivenNode({ id: 3, voters: [1, 2, 3] });
    const entries = [changeEntry([1, 1], change.remove(3))];
    node.receive(1, appendEntries({ term: 1, from: 1, entries }));
    expect(node.status.role).toBe("follower");
    const commitNotice = appendEntries({ term: 1, from: 1, prev: [1, 1], commit: 1 });
    expect(node.receive(1, commitNotice).roleChange).toMatchObject({ role: "learner" });
    node.tick(9000);
    expect(node.status.role).toBe("learner");
  });

  it("does not count its own vote as a removed voter", () => {
    const node = new DrivenNode({ id: 3, voters: [1, 2, 3] });
    const entries = [changeEntry([1, 1], change.remove(3))];
    node.receive(1, appendEntries({ term: 1, from: 1, entries }));
    node.persist();
    node.tick(1000);
    node.receive(1, preVoteAnswer({ term: 1, campaignTerm: 2, granted: true }));
    expect(node.status.role).toBe("preCandidate");
    node.receive(2, preVoteAnswer({ term: 1, campaignTerm: 2, granted: true }));
    node.persist();
    node.receive(1, voteAnswer(2, true));
    expect(node.status.role).toBe("candidate");
    node.receive(2, voteAnswer(2, true));
    expect(node.status.role).toBe("leader");
  });

  it("ends its campaign and ignores the votes when a snapshot demotes it", () => {
    for (const campaigns of ["preCandidate", "candidate"]) {
      const node = campaigns === "candidate" ? arrangeCandidate() : new DrivenNode({ term: 1 });
      if (campaigns === "preCandidate") node.tick(1000);
      expect(node.status.role).toBe(campaigns);
      const demoted = {
        ...configurationOf({ voters: [2, 3], learners: [1] }),
        logId: logId([1, 4]),
      };
      const { roleChange, configuration } = snapshotOf(node, 5, demoted);
      expect(roleChange).toMatchObject({ role: "learner", code: "demoted" });
      expect(configuration).toBe(demoted);
      node.receive(2, voteAnswer(1, true));
      node.receive(3, voteAnswer(1, true));
      node.tick(9000);
      expect(node.status.role).toBe("learner");
    }
  });

  it("continues its campaign when a snapshot still lists it as a voter", () => {
    const node = arrangeCandidate();
    const same = { ...configurationOf({ voters: [1, 2, 3] }), logId: logId([1, 4]) };
    snapshotOf(node, 5, same);
    expect(node.status.role).toBe("candidate");
  });

  it("votes as a learner, since it may be a voter in the candidate's log", () => {
    const node = new DrivenNode({ id: 4, voters: [1, 2, 3], learners: [4] });
    node.tick(1000);
    const { sendAfterPersist } = node.receive(1, requestVote(1, [0, 0]));
    expect(sendAfterPersist).toMatchObject([{ to: 1, message: { granted: true } }]);
    expect(node.status.role).toBe("learner");
  });
});

describe("a leader whose peers change", () => {
  function ready(voters = [1, 2, 3], learners: readonly number[] = []): DrivenNode {
    const leader = arrangeLeader({ voters, learners, options: { autoPromote: false } });
    for (const peer of voters.slice(1)) {
      leader.receive(peer, appendAnswer({ term: 1, result: matched([1, 1]) }));
    }
    return leader;
  }
  const peersOf = (leader: DrivenNode) => leader.status.peers.map((peer) => peer.id);
  const answer = (leader: DrivenNode, from: number, round: number, index: number) =>
    leader.receive(from, appendAnswer({ term: 1, round, result: matched([1, index]) }));

  it("probes a new member immediately", () => {
    const leader = ready();
    const { send, configuration } = leader.change(change.add(4));
    expect(configuration?.logId).toEqual(logId([1, 2]));
    expect(send).toContainEqual({
      to: 4,
      message: appendEntries({ term: 1, from: 1, prev: [1, 2], commit: 1, round: 2 }),
    });
    const refused = appendAnswer({ term: 1, round: 2, result: conflict(1) });
    expect(leader.receive(4, refused).send).toMatchObject([
      { to: 4, message: { prev: { index: 0 } } },
    ]);
  });

  it("replicates to a removed member until the member acknowledges that its removal is committed", () => {
    const leader = ready();
    leader.change(change.remove(3));
    leader.persist();
    expect(peersOf(leader)).toEqual([2, 3]);
    const { send } = answer(leader, 2, 1, 2); // the commit is announced in a separate round
    expect(send).toMatchObject([
      { to: 2, message: { round: 2, leaderCommit: 2 } },
      { to: 3, message: { round: 2, leaderCommit: 2 } },
    ]);
    answer(leader, 3, 1, 2); // has the entry, but responds to an earlier round
    expect(peersOf(leader)).toEqual([2, 3]);
    answer(leader, 3, 2, 2);
    expect(peersOf(leader)).toEqual([2]);
  });

  it("drops an unresponsive removed member one election timeout after the removal commits", () => {
    const leader = ready();
    leader.change(change.remove(3));
    leader.persist();
    answer(leader, 2, 1, 2);
    leader.nowMs += 999;
    answer(leader, 2, 2, 2);
    leader.tick();
    expect(peersOf(leader)).toEqual([2, 3]);
    leader.tick(1);
    expect(peersOf(leader)).toEqual([2]);
  });

  it("keeps an outgoing voter as a peer until the leaveJoint entry is committed", () => {
    const leader = ready([1, 2, 3, 4, 5]);
    leader.change(change.remove(4, 5));
    leader.persist();
    expect(peersOf(leader)).toEqual([2, 3, 4, 5]);
    answer(leader, 2, 1, 2);
    answer(leader, 3, 1, 2); // commits the joint entry and appends the leave entry
    expect(leader.status.configuration.outgoingVoters).toBeUndefined();
    for (const round of [2, 3]) answer(leader, 4, round, 2);
    expect(peersOf(leader)).toContain(4);
    leader.persist();
    answer(leader, 2, 1, 3);
    answer(leader, 4, leader.tick(100).send.length > 0 ? 3 : 2, 3);
    expect(peersOf(leader)).toEqual([2, 3, 5]);
  });

  it("resets the replication progress for a new member that reuses a removed member's id", () => {
    const leader = ready();
    leader.change(change.remove(3));
    leader.persist();
    answer(leader, 2, 1, 2);
    leader.change(change.add(3)); // starts round 3
    expect(leader.status.peers.find((peer) => peer.id === 3)).toMatchObject({ matchIndex: 0 });
    answer(leader, 3, 2, 2); // a response from the removed node with the same id
    expect(leader.status.peers.find((peer) => peer.id === 3)).toMatchObject({ matchIndex: 0 });
    answer(leader, 3, 3, 2);
    expect(leader.status.peers.find((peer) => peer.id === 3)).toMatchObject({ matchIndex: 2 });
  });

  it("counts only voters toward a commit, excluding itself once removed", () => {
    const leader = ready([1, 2, 3, 4], [5]);
    leader.change(change.remove(1));
    leader.persist();
    answer(leader, 5, 1, 2);
    answer(leader, 2, 1, 2);
    // nodes 1 and 2 committed the noop, but node 2 is only one of three
    expect(leader.status.commitIndex).toBe(1);
    answer(leader, 3, 1, 2);
    expect(leader.status.commitIndex).toBe(2);
  });
});
