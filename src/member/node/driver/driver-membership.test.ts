import { describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type NodeId, type Term } from "../../../base/ids.ts";
import { type MembershipChange, NOOP, type Payload } from "../../../raft/entry.ts";
import type { Member, MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { Message } from "../../../raft/message.ts";
import { RAFT_DEFAULTS } from "../../../raft/options.ts";
import type { Transport, TransportListener } from "../../../raft/ports/transport.ts";
import { put, utf8 } from "./testing/commands.ts";
import { follow, outcomeOf } from "./testing/outcome.ts";
import { startCluster, startKvNode, startLeader } from "./testing/start-kv-node.ts";

const add = (id: number): MembershipChange => ({
  kind: "addNode",
  nodeId: id as NodeId,
  address: `n:${id}`,
  status: "promotable",
});
const remove = (...ids: number[]): MembershipChange => ({
  kind: "batchRemove",
  nodeIds: ids as NodeId[],
});
const config = (change: MembershipChange): Payload => ({ kind: "config", change });
const ids = ({ members }: MembershipConfiguration) => members.map(({ id }) => id);

/** A transport through which the test acts as the leader of term 5. */
class FromLeader implements Transport {
  readonly members: (readonly Member[])[] = [];
  readonly sent: Message[] = [];
  closed = false;
  handshakes = 0;
  #listener: TransportListener | undefined;
  #round = 0;
  #last = LOG_ORIGIN;

  start(listener: TransportListener): void {
    this.#listener = listener;
  }

  send({ message }: { readonly message: Message }): void {
    this.sent.push(message);
  }

  setMembers(members: readonly Member[]): void {
    this.members.push(members);
  }

  async close(): Promise<void> {
    this.closed = true;
  }

  greetMembers(): void {
    this.handshakes += 1;
  }

  reportRemoved(by: number): void {
    this.#listener?.removed?.(by as LogIndex);
  }

  /** Appends entries after the previously appended ones. */
  append(payloads: readonly Payload[], commit: number): void {
    const prev = this.#last;
    const term = 5 as Term;
    const entries = payloads.map((payload, at) => {
      return { index: (prev.index + at + 1) as LogIndex, term, payload };
    });
    const last = entries.at(-1);
    if (last !== undefined) this.#last = { term, index: last.index };
    this.#round += 1;
    this.#listener?.receive(2 as NodeId, {
      kind: "appendEntries",
      term,
      leaderId: 2 as NodeId,
      prev,
      entries,
      leaderCommit: commit as LogIndex,
      round: this.#round,
    });
  }

  get reachable(): number[] {
    return this.members.at(-1)?.map(({ id }) => id) ?? [];
  }
}

const voters = ["a:1", "b:2", "c:3", "d:4"];

async function startFollower(lines: string[] = []) {
  const transport = new FromLeader();
  const line = (text: string) => lines.push(text);
  const logger = { debug: line, info: line, warn: line, error: line };
  return { ...(await startKvNode({ transport, voters, logger })), transport, lines };
}

describe("Driver's membership handling", () => {
  it("registers a new member with the transport before sending to it", async () => {
    const { clock, transport } = await startFollower();
    expect(transport.reachable).toEqual([1, 2, 3, 4]);
    transport.append([NOOP, config(add(5))], 0);
    await clock.advance(1);
    expect(transport.reachable).toEqual([1, 2, 3, 4, 5]);
    expect(transport.members.at(-1)?.at(-1)).toMatchObject({ id: 5, address: "n:5" });
  });

  it("keeps outgoing voters reachable until the joint configuration ends", async () => {
    const { clock, transport } = await startFollower();
    transport.append([NOOP, config(remove(3, 4))], 1);
    await clock.advance(1);
    expect(transport.reachable).toEqual([1, 2, 3, 4]);
    transport.append([config({ kind: "leaveJoint" })], 2);
    await clock.advance(1);
    expect(transport.reachable).toEqual([1, 2]);
  });

  it("publishes applied configurations asynchronously and in order", async () => {
    const { clock, node, transport } = await startFollower();
    const heard: number[][] = [];
    const unsubscribe = node.driver.subscribeMembership((configuration) => {
      heard.push(ids(configuration));
      if (heard.length === 2) unsubscribe();
    });
    transport.append([NOOP, config(add(5)), config(add(6))], 1);
    await clock.advance(1);
    expect(heard).toEqual([]);
    expect(ids(node.driver.configuration)).toEqual([1, 2, 3, 4]);
    expect(node.status()).toMatchObject({ configurationVersion: 0 });
    expect(ids(node.status().configuration)).toEqual([1, 2, 3, 4, 5, 6]);
    transport.append([config(add(7))], 4);
    expect(heard).toEqual([]);
    await clock.advance(1);
    expect(heard).toEqual([
      [1, 2, 3, 4, 5],
      [1, 2, 3, 4, 5, 6],
    ]);
    expect(node.status()).toMatchObject({ configurationVersion: 4 });
  });

  it("rejects a change on a follower with a leader hint", async () => {
    const { clock, node, transport } = await startFollower();
    transport.append([NOOP], 1);
    await clock.advance(1);
    await expect(node.driver.changeMembership(add(5))).rejects.toMatchObject({
      code: "NOT_LEADER",
      leader: { leaderId: 2, address: "b:2" },
    });
  });

  it("rejects an invalid timeout, an aborted call and a closed node before proposing", async () => {
    const { clock, node } = await startLeader();
    const { driver } = node;
    const bad = follow(driver.changeMembership(add(2), { timeoutMs: 0 }));
    const aborted = follow(driver.changeMembership(add(2), { signal: AbortSignal.abort("no") }));
    const closing = follow(driver.close());
    const late = follow(driver.changeMembership(add(2)));
    await clock.advance(100);
    expect(outcomeOf(bad())).toBe("INVALID_REQUEST rejected");
    expect(aborted()).toEqual({ kind: "threw", reason: "no" });
    expect([outcomeOf(late()), outcomeOf(closing())]).toEqual(["CLOSED rejected", "resolved"]);
  });
});

it("does not consider itself the only member based on a configuration from before it joined", async () => {
  expect((await startKvNode()).node.isOnlyMember).toBe(true);
  expect((await startKvNode({ joinedAt: 3 })).node.isOnlyMember).toBe(false);
});

describe("Driver.changeMembership", () => {
  it("resolves with the applied configuration, even when the disk is full", async () => {
    const { clock, node, storage, store } = await startLeader();
    storage.room(false);
    const change = follow(node.driver.changeMembership(add(2), { version: 0 as LogIndex }));
    await clock.advance(5);
    expect(change()).toMatchObject({ kind: "resolved", value: { logId: { index: 2 } } });
    expect(store.lastApplied).toBe(2);
    expect(node.status()).toMatchObject({ configurationVersion: 2 });
    expect(node.isOnlyMember).toBe(false);
  });

  it("waits until the joint configuration ends", async () => {
    const { clock, leader, nodes } = await startCluster();
    const [lead] = [leader()];
    const others = nodes.filter((each) => each !== lead).map(({ node }) => node.status().nodeId);
    const change = follow(lead?.node.driver.changeMembership(remove(...others)) ?? never());
    await clock.advanceUntil(() => lead?.node.driver.configuration.outgoingVoters !== undefined);
    expect(lead?.node.isOnlyMember).toBe(false);
    await clock.advance(50);
    expect(change()).toMatchObject({ kind: "resolved", value: { outgoingVoters: undefined } });
    expect(lead?.node.isOnlyMember).toBe(true);
    expect(nodes.map(({ node }) => node.driver.failure?.message.slice(0, 7)).sort()).toEqual(
      [...others.map((id) => `node ${id} `), undefined].sort(),
    );
  });

  it("reports an unknown outcome on a timeout after proposing, as the change may still take effect", async () => {
    const { clock, node, storage } = await startLeader();
    storage.automatic = false;
    const change = follow(node.driver.changeMembership(add(2), { timeoutMs: 100 }));
    await clock.advance(200);
    expect(outcomeOf(change())).toBe("OUTCOME_UNKNOWN unknown");
    storage.sync();
    await clock.advance(5);
    expect(ids(node.driver.configuration)).toEqual([1, 2]);
  });

  it("reports refusals from the Raft core with their error codes", async () => {
    const { clock, node } = await startLeader();
    const version = 7 as LogIndex;
    const calls = [
      follow(node.driver.changeMembership(add(2), { version })),
      follow(node.driver.changeMembership(add(3))),
      follow(node.driver.changeMembership(add(4))),
    ];
    await clock.advance(5);
    expect(calls.map((call) => outcomeOf(call()))).toEqual([
      "VERSION_CONFLICT rejected",
      "resolved",
      "CHANGE_IN_PROGRESS rejected",
    ]);
  });
});

const { electionTimeoutMs } = RAFT_DEFAULTS;

function never(): Promise<never> {
  return Promise.reject(new Error("no leader"));
}

describe("a removed node", () => {
  it("transfers leadership before stopping, so that the other nodes keep serving", async () => {
    const { clock, leader, nodes } = await startCluster();
    const old = leader();
    const id = old?.node.status().nodeId ?? 0;
    const change = follow(old?.node.driver.changeMembership(remove(id)) ?? never());
    await clock.advance(200);
    expect(outcomeOf(change())).toBe("resolved");
    expect(old?.node.driver.failure).toMatchObject({ code: "NODE_REMOVED" });
    const next = leader();
    // This is well before any election timeout.
    expect(next).toBeDefined();
    const write = follow(next?.node.write(put("k", "1")) ?? never());
    await clock.advance(10);
    expect(outcomeOf(write())).toBe("resolved");
    expect(nodes.filter(({ node }) => node.driver.state === "running")).toHaveLength(2);
  });

  it("stops when its removal is applied and logs one line with instructions", async () => {
    const { clock, node, transport, storage, lines } = await startFollower();
    transport.append([NOOP, config(remove(1))], 1);
    await clock.advance(1);
    expect(node.driver.state).toBe("running");
    transport.append([], 2);
    await clock.advance(1);
    expect(await node.driver.closed).toMatchObject({ code: "NODE_REMOVED" });
    expect(lines.filter((line) => line.includes("log entry 2"))).toEqual([
      expect.stringMatching(/node 1 was removed .*delete its data directory.*d-engine member add/),
    ]);
    expect([transport.closed, storage.isOpen, clock.pending]).toEqual([true, false, 0]);
    const calls = [follow(node.write(put("a", "1"))), follow(node.read([utf8("a")]))];
    await clock.turn();
    expect(calls.map((call) => outcomeOf(call()))).toEqual([
      "NODE_REMOVED rejected",
      "NODE_REMOVED rejected",
    ]);
  });

  it("keeps running as an outgoing voter until the joint configuration ends", async () => {
    const { clock, node, transport } = await startFollower();
    transport.append([NOOP, config(remove(1, 3))], 2);
    await clock.advance(1);
    expect(node.driver.state).toBe("running");
    transport.append([config({ kind: "leaveJoint" })], 3);
    await clock.advance(1);
    expect(node.driver.state).toBe("failed");
  });

  it("contacts the members at a limited rate while it hears from no leader", async () => {
    const { clock, transport } = await startFollower();
    await clock.advance(4 * electionTimeoutMs);
    transport.append([NOOP], 1);
    await clock.advance(4 * electionTimeoutMs);
    expect(transport.handshakes).toBe(0);
    await clock.advance(12 * electionTimeoutMs);
    expect(transport.handshakes).toBe(3);
  });

  it("accepts a removal notice from a member unless the notice is stale", async () => {
    const transport = new FromLeader();
    const lines: string[] = [];
    const line = (text: string) => lines.push(text);
    const logger = { debug: line, info: line, warn: line, error: line };
    const { clock, node } = await startKvNode({ transport, voters, logger, joinedAt: 3 });
    transport.reportRemoved(2); // removal of the node's predecessor, received while the log is empty
    await clock.advance(50);
    const changes = [remove(1), add(1), add(5)];
    transport.append([NOOP, ...changes.map(config)], 4);
    await clock.advance(1);
    for (const by of [3, 4]) transport.reportRemoved(by);
    await clock.advance(50);
    expect(node.driver.state).toBe("running");
    transport.reportRemoved(5);
    await clock.advance(50);
    expect(node.driver.failure).toMatchObject({ code: "NODE_REMOVED" });
    expect(lines).toContainEqual(
      expect.stringMatching(/by log entry 5, as reported by another member/),
    );
  });

  it("refuses to restart", async () => {
    const { clock, node, transport, storage } = await startFollower();
    transport.append([NOOP, config(remove(1))], 2);
    await clock.advance(1);
    await node.driver.closed;
    await expect(startKvNode({ clock, storage, voters })).rejects.toMatchObject({
      code: "NODE_REMOVED",
    });
    expect(storage.isOpen).toBe(false);
  });

  it("ignores the removal of an earlier node with the same ID", async () => {
    const transport = new FromLeader();
    const { clock, node } = await startKvNode({ transport, voters, joinedAt: 3 });
    transport.append([NOOP, config(remove(1)), config(add(1))], 2);
    await clock.advance(1);
    expect(node.driver.state).toBe("running");
    transport.append([], 3);
    await clock.advance(1);
    expect(node.status()).toMatchObject({ role: "learner" });
    transport.append([config(remove(1))], 4);
    await clock.advance(1);
    expect(node.driver.failure).toMatchObject({ code: "NODE_REMOVED" });
  });
});

it("a node that replaces a voter is not ready until it can vote", async () => {
  const transport = new FromLeader();
  const setup = { transport, voters: voters.slice(0, 3), joinedAt: 3 };
  const { clock, node } = await startKvNode(setup);
  const isReadyAfter = async (...changes: readonly MembershipChange[]): Promise<boolean> => {
    transport.append(changes.map(config), 1);
    await clock.advance(1);
    const { live, ready, reasons } = node.health();
    expect(live).toBe(true);
    expect(reasons).toEqual(ready ? [] : ["the node is catching up and is not a voter yet"]);
    expect(node.driver.readyLeader.awaitsVote).toBe(!ready);
    return ready;
  };
  transport.append([NOOP], 1);
  expect(await isReadyAfter()).toBe(false);
  expect(await isReadyAfter(remove(1), add(1), add(5))).toBe(false);
  // Another learner was promoted first, which restores the number of voters.
  const promotion = { kind: "promoteLearner", nodeId: 5 as NodeId, status: "active" } as const;
  expect(await isReadyAfter(promotion)).toBe(true);
  const { readyLeader } = node.driver;
  const leaders: unknown[] = [];
  readyLeader.subscribe(() => leaders.push(readyLeader.current?.leaderId));
  transport.append([], 5);
  await clock.advance(1);
  expect(leaders).toContain(2);
});
