import {
  EngineError,
  type Logger,
  type MembershipChange,
  type NodeId,
  type NodeStatus,
  nodeId,
  type RaftStatus,
} from "@d-engine/core";
import { describe, expect, it } from "vitest";
import { SilentVoters } from "./silent-voters.js";

interface Arranged {
  readonly voters: readonly number[];
  readonly ready?: readonly number[];
  /** Milliseconds of silence by node ID. Unlisted nodes are responsive. */
  readonly silent: Readonly<Record<number, number>>;
  readonly replaceAfterMs?: number;
  readonly refuse?: string;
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
  const change = async (asked: MembershipChange): Promise<void> => {
    if (more.refuse !== undefined) throw new EngineError("QUORUM_AT_RISK", more.refuse);
    changes.push(asked);
    if (asked.kind === "removeNode") members = members.filter(({ id }) => id !== asked.nodeId);
    if (asked.kind === "addNode") {
      members.push({ id: asked.nodeId, address: asked.address, status: "promotable" });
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
    clock: { nowMs: () => nowMs } as ConstructorParameters<typeof SilentVoters>[0]["clock"],
    logger,
  });
  const look = async (): Promise<void> => {
    nowMs += 500;
    keeper.tick();
    await new Promise(setImmediate);
  };
  return { changes, lines, look, voters: () => members.filter((m) => m.status === "active") };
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
    const refuse = "the change would leave voters 1, 2 without a majority";
    const leader = leaderOf({ voters: [1, 2, 3], ready: [4], silent: { 3: 9_000 }, refuse });
    for (let look = 0; look < 3; look++) await leader.look();
    expect(leader.lines).toEqual([`cannot replace an unresponsive member yet: ${refuse}`]);
  });
});
