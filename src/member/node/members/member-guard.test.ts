import { describe, expect, it } from "vitest";
import { type LogIndex, nodeId } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { Named } from "./handshake.ts";
import { MemberGuard } from "./member-guard.ts";

/** The state of node 1, which has recorded node 2 but not node 3. */
const healthy = { authEnabled: true, members: [1, 2, 3], leader: 1 as number | undefined };

function guardWith(changes: Partial<typeof healthy>) {
  const state = { ...healthy, ...changes };
  const guard = new MemberGuard({
    isAuthEnabled: () => state.authEnabled,
    directory: {
      lastApplied: 20 as LogIndex,
      instanceOf: (id) => (id === 2 && state.members.includes(2) ? "recorded" : undefined),
    },
    logger: silentLogger,
  });
  guard.start({
    members: () => state.members.map((id) => ({ id: nodeId(id) })),
    isOnlyMember: () => state.members.length === 1,
    liveLeader: () => (state.leader === undefined ? undefined : nodeId(state.leader)),
  });
  return { guard, state };
}

function caller(id: number, instanceId: string, recordedAt = 0): Named {
  return { clusterId: "c", nodeId: nodeId(id), instanceId, recordedAt: recordedAt as LogIndex };
}

const noLeader = { leader: undefined };
const recovering = { authEnabled: false, members: [1], ...noLeader };
const ahead = caller(9, "other", 21);

describe("MemberGuard", () => {
  it.each([
    { name: "a recorded member", state: {}, peer: caller(2, "recorded") },
    { name: "any node while authentication is off", state: { authEnabled: false }, peer: ahead },
    { name: "a node with a newer log when there is no leader", state: noLeader, peer: ahead },
    {
      name: "an unrecorded member when there is no leader",
      state: noLeader,
      peer: caller(3, "new"),
    },
  ])("admits $name", ({ state, peer }) => {
    expect(guardWith(state).guard.refuse(peer)).toBeUndefined();
  });

  it.each([
    { name: "a node claiming a newer log when there is a leader", state: {}, peer: ahead },
    { name: "an unrecorded member when there is a leader", state: {}, peer: caller(3, "new") },
    {
      name: "a caller using the leader's ID",
      state: { leader: 2 },
      peer: caller(2, "other", 21),
    },
    { name: "an unknown node without a newer log", state: noLeader, peer: caller(9, "other", 20) },
    {
      name: "any caller on a single node that has not applied its log yet",
      state: recovering,
      peer: ahead,
    },
  ])("refuses $name", ({ state, peer }) => {
    expect(guardWith(state).guard.refuse(peer)).toContain("is not a recorded member");
  });

  it("keeps a leader's stream open while it remains leader, even if its instance ID is not recorded", () => {
    const { guard, state } = guardWith(noLeader);
    const ended: string[] = [];
    guard.track(ahead, (reason) => ended.push(reason));
    state.leader = ahead.nodeId;
    guard.review();
    expect([guard.refuse(ahead), ended]).toEqual([undefined, []]);
    state.leader = 2;
    guard.review();
    guard.review();
    expect(ended).toHaveLength(1);
  });
});
