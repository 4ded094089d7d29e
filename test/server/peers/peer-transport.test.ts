// @group processes
import { describe, expect, it, vi } from "vitest";
import { type LogIndex, nodeId, type Term } from "../../../src/base/ids.ts";
import { identityHeaders } from "../../../src/member/node/members/handshake.ts";
import { RecordedCall } from "../../../src/member/node/streams/testing/recorded-call.ts";
import { PeerConnection } from "../../../src/member/server/peers/peer-connection.ts";
import { peerServices } from "../../../src/member/server/peers/peer-services.ts";
import { received } from "../../../src/member/server/peers/testing/received-headers.ts";
import { RecordedChannel } from "../../../src/member/server/peers/testing/recorded-channel.ts";
import { dialer } from "../../../src/member/server/wire/dial.ts";
import { type Entry, NOOP } from "../../../src/raft/entry.ts";
import type { AppendEntries, Message } from "../../../src/raft/message.ts";
import { encodeAppendEntriesRequest } from "../../../src/wire/codec/append-entries-request.ts";
import { cluster, droppingAddress, End, open, pair } from "./transport-end.ts";

describe("PeerTransport", () => {
  it("delivers appends in order and returns responses on the same stream", async () => {
    const [one, two] = await pair();
    for (let round = 1; round <= 50; round++)
      one.transport.send({ to: nodeId(2), message: append(round) });
    await two.until(() => two.received.length === 50);
    expect(two.received.map(({ message }) => message)).toEqual(
      Array.from({ length: 50 }, (_, at) => append(at + 1)),
    );
    two.transport.send({ to: nodeId(1), message: appendResponse(50) });
    await one.until(() => one.received.length === 1);
    expect(one.received).toEqual([{ from: 2, message: appendResponse(50) }]);
  });

  it("copies entries out of a borrowed receive buffer before it is reused", async () => {
    const [one, two] = await pair();
    const headers = received(identityHeaders(one.transport.identity));
    const call = Object.assign(new RecordedCall(), { headers, lend: vi.fn() });
    const stream = peerServices(two.transport)[0]!.streams!.StreamAppendEntries!(call);
    expect(call.lend).toHaveBeenCalledOnce();
    const bytes = Buffer.from(encodeAppendEntriesRequest(append(1)));
    stream.received(bytes);
    bytes.fill(0);
    expect(two.received).toEqual([{ from: 1, message: append(1) }]);
  });

  it("connects to all members as soon as it receives its first message", async () => {
    const [leader, one, two] = await cluster(3);
    const toOne = { to: nodeId(2), message: append(1) };
    leader!.transport.send(toOne);
    await one!.until(() => one!.received.length === 1);
    await two!.until(() => two!.contacts.some(({ nodeId: peer }) => peer === 2));
    expect(two!.transport.inbound.count).toBe(1);
    expect(two!.received).toEqual([]);
  });

  const lastLog = { term: 3 as Term, index: 9 as LogIndex };
  const id = { nonce: 2 ** 52 + 1, sequence: 7 };
  it.each<{ name: string; question: Message; answer: Message }>([
    {
      name: "a vote",
      question: { kind: "requestVote", term: 4 as Term, lastLog, leadershipTransfer: true },
      answer: { kind: "requestVoteResponse", term: 4 as Term, granted: true, lastLog },
    },
    {
      name: "a pre-vote",
      question: { kind: "preVote", term: 4 as Term, lastLog },
      answer: { kind: "preVoteResponse", term: 3 as Term, campaignTerm: 4 as Term, granted: true },
    },
    {
      name: "a read index",
      question: { kind: "readIndex", term: 4 as Term, id },
      answer: { kind: "readIndexResponse", term: 4 as Term, id, index: 12 as LogIndex },
    },
    {
      name: "a rejected read index",
      question: { kind: "readIndex", term: 4 as Term, id },
      answer: { kind: "readIndexResponse", term: 4 as Term, id, index: undefined },
    },
  ])("requests $name and delivers the response", async ({ question, answer }) => {
    const [one, two] = await pair();
    one.transport.send({ to: nodeId(2), message: question });
    await two.until(() => two.received.length === 1);
    expect(two.received).toEqual([{ from: 1, message: question }]);
    two.transport.send({ to: nodeId(1), message: answer });
    await one.until(() => one.received.length === 1);
    expect(one.received).toEqual([{ from: 2, message: answer }]);
  });

  it("delivers the largest write that the follower's request size limit allows", async () => {
    const [one, two] = [new End(1), new End(2)];
    open.push(one, two);
    await two.listen(undefined, { requestBytesMax: 64 * 1024 * 1024 });
    one.transport.setMembers([{ id: nodeId(2), address: two.address }]);
    const command = new Uint8Array(17 * 1024 * 1024);
    const entry = { index: 1 as LogIndex, term: 3 as Term, payload: { kind: "command", command } };
    one.transport.send({ to: nodeId(2), message: { ...append(1), entries: [entry as Entry] } });
    await two.until(() => two.received.length === 1);
    const { entries } = two.received[0]!.message as AppendEntries;
    expect(entries[0]?.payload).toMatchObject({ command: { length: command.length } });
  });

  it("counts a unary response as a sign of life on the connection", async () => {
    const [one, two] = await pair();
    for (const term of [4, 5] as Term[]) {
      one.transport.send({ to: nodeId(2), message: { kind: "preVote", term, lastLog } });
      await two.until(() => two.received.length === term - 3);
      two.transport.send({
        to: nodeId(1),
        message: { kind: "preVoteResponse", term: 3 as Term, campaignTerm: term, granted: true },
      });
      await one.until(() => one.received.length === term - 3);
      one.nowMs += 5_000; // far beyond the silence timeout, but no response is pending
    }
    expect(one.unreachable).toEqual([]);
  });

  it("delivers TimeoutNow", async () => {
    const [one, two] = await pair();
    one.transport.send({ to: nodeId(2), message: { kind: "timeoutNow", term: 6 as Term } });
    await two.until(() => two.received.length === 1);
    expect(two.received).toEqual([{ from: 1, message: { kind: "timeoutNow", term: 6 } }]);
  });

  it("rejects a node from another cluster and drops its messages", async () => {
    const [one, two] = await pair({ secondCluster: "d".repeat(32) });
    one.transport.send({ to: nodeId(2), message: append(1) });
    await one.until(() => one.unreachable.length > 0);
    expect(two.received).toEqual([]);
    expect(two.transport.metrics.peersRefused).toBe(1);
    expect(one.unreachable).toEqual([2]);
  });

  it("rejects a peer that uses a known node id with a new data directory", async () => {
    const [one, two] = await pair();
    two.instances.set(nodeId(1), "9".repeat(32));
    one.transport.send({ to: nodeId(2), message: append(1) });
    await one.until(() => one.unreachable.length > 0);
    expect(two.received).toEqual([]);
  });

  it("accepts a leader that was removed and re-added while this node was down", async () => {
    const [one, two] = await pair();
    const { nodeId: id, instanceId } = one.transport.identity;
    // Node 2's applied index is before the replacement, and node 1's is after it.
    Object.assign(two, { lastApplied: 20 });
    two.instances.set(id, "9".repeat(32));
    Object.assign(one, { lastApplied: 30 });
    one.instances.set(id, instanceId);
    one.transport.send({ to: nodeId(2), message: append(1) });
    await two.until(() => two.received.length === 1);
    // The other direction works too: node 2 can call node 1.
    two.transport.send({ to: id, message: { kind: "preVote", term: 4 as Term, lastLog } });
    await one.until(() => one.received.length === 1);
    expect(one.unreachable.concat(two.unreachable)).toEqual([]);
  });

  it("sends its current applied index with each call", async () => {
    const [one, two] = await pair();
    const { nodeId: id, instanceId } = one.transport.identity;
    two.instances.set(id, "9".repeat(32));
    one.transport.send({ to: nodeId(2), message: append(1) });
    await one.until(() => one.unreachable.length > 0);
    Object.assign(one, { lastApplied: 30 });
    one.instances.set(id, instanceId);
    one.nowMs += 10_000; // past the reconnect backoff
    one.transport.send({ to: nodeId(2), message: append(2) });
    await two.until(() => two.received.length === 1);
  });

  it.each<{ name: string; speak: (one: End) => void }>([
    {
      name: "requests a pre-vote",
      speak: ({ transport }) =>
        transport.send({
          to: nodeId(2),
          message: { kind: "preVote", term: 4 as Term, lastLog },
        }),
    },
    { name: "sends a handshake", speak: ({ transport }) => transport.greetMembers() },
  ])("reports the index of the removal entry to a removed node that $name", async ({ speak }) => {
    const [one, two] = await pair();
    two.removals.set("1".repeat(32), 7 as LogIndex);
    speak(one);
    await one.until(() => one.reportedRemovals.length > 0);
    expect(one.reportedRemovals[0]).toBe(7);
    expect(two.received).toEqual([]);
  });

  it("repeats the handshake on request, even on a long-lived connection", async () => {
    const [one, two] = await pair();
    one.transport.send({ to: nodeId(2), message: append(1) });
    await two.until(() => two.received.length === 1);
    two.removals.set("1".repeat(32), 7 as LogIndex);
    one.transport.greetMembers();
    await one.until(() => one.reportedRemovals.length > 0);
  });

  it("accepts TimeoutNow from a removed leader that is transferring leadership", async () => {
    const [one, two] = await pair();
    two.removals.set("1".repeat(32), 7 as LogIndex);
    one.transport.send({ to: nodeId(2), message: { kind: "timeoutNow", term: 6 as Term } });
    await two.until(() => two.received.length === 1);
  });

  it("drops responses from a peer whose data directory was replaced", async () => {
    const [one] = await pair();
    one.instances.set(nodeId(2), "9".repeat(32));
    one.transport.send({ to: nodeId(2), message: append(1) });
    await one.until(() => one.unreachable.length > 0);
    expect(one.received).toEqual([]);
    expect(one.transport.metrics.peersRefused).toBeGreaterThan(0);
  });

  it("reports an unreachable peer and drops its messages without queuing them", async () => {
    const one = new End(1);
    open.push(one);
    one.transport.setMembers([{ id: nodeId(2), address: await droppingAddress() }]);
    one.transport.send({ to: nodeId(2), message: append(1) });
    await one.until(() => one.unreachable.length > 0);
    one.transport.send({ to: nodeId(2), message: append(2) });
    expect(one.transport.metrics.messagesDropped).toBe(1);
  });

  it("dials a member's announced address, and falls back to the previous one if it is unreachable", async () => {
    const [one, two] = await pair();
    one.transport.setMembers([{ id: nodeId(2), address: await droppingAddress() }]);
    expect(
      one.transport.admission.admitCaller(received(headersAnnouncing(two, two.address))),
    ).toHaveProperty("peer");
    one.transport.send({ to: nodeId(2), message: append(1) });
    await two.until(() => two.received.length === 1);
    expect(one.unreachable).toEqual([]);
    one.transport.admission.admitCaller(received(headersAnnouncing(two, await droppingAddress())));
    await two.until(
      () => {
        one.nowMs += 100;
        one.transport.send({ to: nodeId(2), message: append(2) });
        // Several messages may have been sent before the connection came up.
        return two.received.length >= 2;
      },
      { poll: true },
    );
    expect(one.unreachable.length).toBeGreaterThan(0);
  });

  it("ignores an address announced by a rejected caller", async () => {
    const [one, two] = await pair();
    one.instances.set(nodeId(2), two.transport.identity.instanceId);
    const elsewhere = await droppingAddress();
    const stranger = {
      ...headersAnnouncing(two, elsewhere),
      "x-d-engine-instance-id": "9".repeat(32),
    };
    expect(one.transport.admission.admitCaller(received(stranger))).toHaveProperty("reason");
    one.transport.send({ to: nodeId(2), message: append(1) });
    await two.until(() => two.received.length === 1);
    expect(one.unreachable).toEqual([]);
  });

  it("drops messages for non-members", () => {
    const one = new End(1);
    open.push(one);
    one.transport.send({ to: nodeId(9), message: append(1) });
    expect(one.transport.metrics.messagesDropped).toBe(1);
  });

  it("ends the stream on a malformed append request and keeps serving", async () => {
    const [one, two] = await pair();
    const lost: string[] = [];
    let wake = (): void => undefined;
    const ended = new Promise<void>((resolve) => {
      wake = resolve;
    });
    const connection = new PeerConnection({
      dial: () => dialer()(two.address, { kind: "consensus", silenceMs: 1000 }),
      headers: () => one.transport.admission.ownHeaders(),
      refuse: () => undefined,
      onAppendResponse: () => undefined,
      onReadIndexResponse: () => undefined,
      onLost: (reason) => {
        lost.push(reason);
        wake();
      },
      onRefused: () => undefined,
      nowMs: () => performance.now(),
      random: Math.random,
      queueBytesMax: 1024,
      silenceMs: 1000,
      callTimeoutMs: 1000,
    });
    connection.append(new Uint8Array([0xff, 0xff, 0xff]));
    await ended;
    connection.close();
    expect(lost[0]).toContain("malformed request");
    expect(two.transport.metrics.malformedMessages).toBe(1);
    one.transport.send({ to: nodeId(2), message: append(3) });
    await two.until(() => two.received.length === 1);
  });

  it("drops a connection whose send queue would exceed its limit, not counting one large entry", () => {
    const lost: string[] = [];
    const connection = new PeerConnection({
      dial: () => new RecordedChannel(),
      headers: () => new End(1).transport.admission.ownHeaders(),
      refuse: () => undefined,
      onAppendResponse: () => undefined,
      onReadIndexResponse: () => undefined,
      onLost: (reason) => lost.push(reason),
      onRefused: () => undefined,
      nowMs: () => 0,
      random: Math.random,
      queueBytesMax: 1000,
      silenceMs: 1000,
      callTimeoutMs: 1000,
    });
    expect(connection.append(new Uint8Array(5_000))).toBe(true);
    expect(connection.append(new Uint8Array(600))).toBe(true);
    expect(connection.append(new Uint8Array(600))).toBe(false);
    expect(lost).toEqual(["send queue exceeds 1000 bytes"]);
    expect(connection.queuedBytes).toBe(0);
    connection.close();
  });

  it("replaces an eager connection attempt that hangs, although nothing is sent", () => {
    let now = 0;
    const dialed: RecordedChannel[] = [];
    const connection = new PeerConnection({
      ...quietPeer,
      dial: () => dialed[dialed.push(new RecordedChannel()) - 1]!,
      nowMs: () => now,
    });
    for (; now <= 2_000; now += 500) connection.prepare();
    expect(dialed.map(({ isClosed }) => isClosed)).toEqual([true, false]);
    dialed[1]!.opened[0]!.call.greeted!(received({}));
    for (; now <= 20_000; now += 500) connection.prepare();
    expect([dialed.length, connection.isGreeted]).toEqual([2, true]);
    connection.close();
  });

  it("times out a silent peer, using a longer timeout on some connection attempts", () => {
    let now = 0;
    const lost: string[] = [];
    const connection = new PeerConnection({
      ...quietPeer,
      onLost: (reason) => lost.push(reason),
      nowMs: () => now,
    });
    expect(connection.append(new Uint8Array(1))).toBe(true);
    now = 1001;
    expect(connection.append(new Uint8Array(1))).toBe(false);
    expect(lost).toEqual(["silent for 1000 ms"]);
    now = 1010;
    expect(connection.append(new Uint8Array(1))).toBe(false); // still backing off
    // Some attempts get more time, so that a slow handshake eventually completes.
    while (lost.length < 6) {
      now += 10;
      connection.append(new Uint8Array(1));
    }
    expect(lost.map((reason) => Number(/\d+/.exec(reason)![0]) / 1000)).toEqual([1, 2, 1, 4, 1, 2]);
    connection.close();
  });
});

/** The options of a connection whose peer never responds by itself. */
const quietPeer = {
  dial: () => new RecordedChannel(),
  headers: () => new End(1).transport.admission.ownHeaders(),
  refuse: () => undefined,
  onAppendResponse: () => undefined,
  onReadIndexResponse: () => undefined,
  onLost: () => undefined,
  onRefused: () => undefined,
  random: () => 0,
  queueBytesMax: 1000,
  silenceMs: 1000,
  callTimeoutMs: 1000,
};

/** Builds the identity headers of a node that announces `address`. */
function headersAnnouncing({ transport }: End, address: string) {
  return identityHeaders({ ...transport.identity, address });
}

function append(round: number): AppendEntries {
  const index = round as LogIndex;
  const entries: Entry[] = [
    { index, term: 3 as Term, payload: NOOP },
    {
      index: (round + 1) as LogIndex,
      term: 3 as Term,
      payload: { kind: "command", command: new Uint8Array([round, 2, 3]) },
    },
  ];
  const prev = { term: round === 1 ? (0 as Term) : (3 as Term), index: (round - 1) as LogIndex };
  return {
    kind: "appendEntries",
    term: 3 as Term,
    leaderId: nodeId(1),
    prev,
    entries,
    leaderCommit: prev.index,
    round,
  };
}

function appendResponse(round: number): Message {
  return {
    kind: "appendEntriesResponse",
    term: 3 as Term,
    round,
    minElectionTimeoutMs: 1000,
    result: { kind: "success", lastMatch: { term: 3 as Term, index: 51 as LogIndex } },
  };
}
