import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { type NodeId, nodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { MembershipChange, NodeStatus } from "../../../raft/entry.ts";
import type { RaftStatus } from "../../../raft/status.ts";
import { decodeSystemCommand, type ExpectedMember } from "../driver/membership/system-command.ts";
import { SilentVoters } from "./silent-voters.ts";

interface Arranged {
  readonly voters: readonly number[];
  readonly ready?: readonly number[];
  /** Milliseconds of silence by node ID. Unlisted nodes are responsive. */
  readonly silent: Readonly<Record<number, number>>;
  readonly replaceAfterMs?: number;
  readonly refuse?: EngineError;
  /** The node that an earlier leader has recorded as expected back. */
  readonly expected?: number;
  readonly leaderReady?: boolean;
  /** How long the leader has been observing its peers. */
  readonly witnessedMs?: number;
}

/** Creates node 1 as leader, with membership changes that take effect immediately. */
function leaderOf({ voters, ready = [], silent, replaceAfterMs = 5_000, ...more }: Arranged) {
  let members = [...voters, ...ready].map((id) => {
    const status: NodeStatus = voters.includes(id) ? "active" : "promotable";
    return { id: nodeId(id), address: `n:${id}`, status };
  });
  const changes: MembershipChange[] = [];
  const lines: string[] = [];
  const say = (line: string): void => {
    lines.push(line);
  };
  const logger: Logger = { info: say, warn: say, error: say };
  let nowMs = 0;
  let recorded: ExpectedMember | undefined =
    more.expected === undefined
      ? undefined
      : { nodeId: nodeId(more.expected), address: `n:${more.expected}` };
  const records: (number | undefined)[] = [];
  const change = async (asked: MembershipChange): Promise<void> => {
    if (more.refuse !== undefined) throw more.refuse;
    changes.push(asked);
    if (asked.kind === "removeNode") members = members.filter(({ id }) => id !== asked.nodeId);
    if (asked.kind === "addNode") {
      members.push({ id: asked.nodeId, address: asked.address, status: "promotable" });
      recorded = undefined;
    }
    if (asked.kind !== "promoteLearner") return;
    members = members.map((one) => (one.id === asked.nodeId ? { ...one, status: "active" } : one));
  };
  const keeper = new SilentVoters({
    self: nodeId(1),
    replaceAfterMs,
    witnessed: { of: (silentMs) => Math.min(silentMs, more.witnessedMs ?? silentMs) },
    status: () =>
      ({
        leaderReady: more.leaderReady ?? true,
        changeOutstanding: false,
        configuration: { members },
        peers: members.map(({ id }) => ({ id, silentMs: silent[id] ?? 0 })),
      }) as unknown as RaftStatus,
    readyLearners: () =>
      members
        .filter(({ id, status }) => status === "promotable" && !(silent[id]! > 0))
        .map(({ id }): NodeId => id),
    change,
    recorded: () => recorded,
    propose: async (bytes) => {
      const command = decodeSystemCommand(bytes);
      if (command.kind === "expectMember") recorded = command.member;
      records.push(recorded?.nodeId);
    },
    clock: { nowMs: () => nowMs } as ConstructorParameters<typeof SilentVoters>[0]["clock"],
    logger,
  });
  const look = async (): Promise<void> => {
    nowMs += 500;
    keeper.tick();
    await new Promise(setImmediate);
  };
  const active = () => members.filter((member) => member.status === "active");
  return { changes, records, lines, look, voters: active };
}

describe("SilentVoters", () => {
  it("replaces a silent voter with a ready learner, and re-adds the silent node as a learner", async () => {
    const leader = leaderOf({ voters: [1, 2, 3], ready: [4], silent: { 3: 5_000 } });
    for (let look = 0; look < 5; look++) await leader.look();
    expect(leader.changes).toEqual([
      { kind: "removeNode", nodeId: 3 },
      { kind: "promoteLearner", nodeId: 4, status: "active" },
      { kind: "addNode", nodeId: 3, address: "n:3", status: "promotable" },
    ]);
    expect(leader.voters().map(({ id }) => id)).toEqual([1, 2, 4]);
  });

  it("replaces one voter at a time, starting with the one that has been silent longest", async () => {
    const silent = { 3: 6_000, 4: 9_000 };
    const leader = leaderOf({ voters: [1, 2, 3, 4, 5], ready: [6, 7], silent });
    await leader.look();
    expect(leader.changes).toEqual([
      { kind: "removeNode", nodeId: 4 },
      { kind: "promoteLearner", nodeId: 6, status: "active" },
      { kind: "addNode", nodeId: 4, address: "n:4", status: "promotable" },
    ]);
    for (let look = 0; look < 5; look++) await leader.look();
    expect(leader.voters().map(({ id }) => id)).toEqual([1, 2, 5, 6, 7]);
  });

  it.each([
    { name: "it has not been silent for long enough", silent: { 3: 4_999 }, ready: [4] },
    {
      name: "its silence predates this leader",
      silent: { 3: 9_000 },
      ready: [4],
      witnessedMs: 4_999,
    },
    { name: "no learner is ready", silent: { 3: 9_000 } },
    { name: "automatic replacement is off", silent: { 3: 9_000 }, ready: [4], replaceAfterMs: 0 },
    {
      name: "this node is not the leader",
      silent: { 3: 9_000 },
      ready: [4],
      leaderReady: false,
    },
    { name: "there are only two voters", voters: [1, 3], silent: { 3: 9_000 }, ready: [4] },
  ])("keeps a silent voter if $name", async ({ name: _, ...arranged }) => {
    const leader = leaderOf({ voters: [1, 2, 3], ...arranged });
    for (let look = 0; look < 3; look++) await leader.look();
    expect(leader.changes).toEqual([]);
  });

  it("logs once that a replacement would risk the quorum, and keeps retrying", async () => {
    const refuse = new EngineError("QUORUM_AT_RISK", "voters 1, 2 would have no majority");
    const leader = leaderOf({ voters: [1, 2, 3], ready: [4], silent: { 3: 9_000 }, refuse });
    for (let look = 0; look < 3; look++) await leader.look();
    expect(leader.lines).toEqual([`cannot replace an unresponsive member yet: ${refuse.message}`]);
    expect(leader.records).toEqual([3]);
  });

  it("finishes an earlier leader's replacement, even if its own replace_after_ms is 0", async () => {
    const leader = leaderOf({
      voters: [1, 2],
      ready: [4],
      silent: {},
      expected: 3,
      replaceAfterMs: 0,
    });
    for (let look = 0; look < 3; look++) await leader.look();
    expect(leader.changes).toEqual([
      { kind: "promoteLearner", nodeId: 4, status: "active" },
      { kind: "addNode", nodeId: 3, address: "n:3", status: "promotable" },
    ]);
  });

  it("waits only briefly for a successor before it adds the voter again", async () => {
    const leader = leaderOf({ voters: [1, 2], silent: {}, expected: 3 });
    for (let look = 0; look < 4; look++) await leader.look();
    expect(leader.changes).toEqual([]);
    await leader.look();
    expect(leader.changes).toMatchObject([{ kind: "addNode", nodeId: 3 }]);
  });

  it("withdraws the record of a voter that responded before it was removed", async () => {
    const leader = leaderOf({ voters: [1, 2, 3], ready: [4], silent: {}, expected: 3 });
    for (let look = 0; look < 3; look++) await leader.look();
    expect(leader).toMatchObject({ records: [undefined], changes: [] });
  });

  it("gives up on a voter whose address another member has taken", async () => {
    const refuse = new EngineError("INVALID_REQUEST", "address n:3 belongs to node 4");
    const leader = leaderOf({ voters: [1, 2, 4], silent: {}, expected: 3, refuse });
    for (let look = 0; look < 3; look++) await leader.look();
    expect(leader.records).toEqual([undefined]);
    expect(leader.lines).toEqual([`cannot add the replaced node 3 again: ${refuse.message}`]);
  });
});
