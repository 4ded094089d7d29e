import { beforeEach, describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type NodeId, nodeId, type Term } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type {
  AppendEntries,
  AppendEntriesResponse,
  Message,
  PreVoteResponse,
} from "../../../raft/message.ts";
import { encodeAppendEntriesResponse } from "../../../wire/codec/append-entries-response.ts";
import { identityHeaders, type PeerIdentity } from "../../node/members/handshake.ts";
import { PeerAdmission } from "../../node/members/peer-admission.ts";
import { AppendEncoder } from "./append-encoder.ts";
import { encodePreVoteResponse } from "./peer-codec.ts";
import { PeerLink } from "./peer-link.ts";
import { PeerTrafficTable } from "./peer-traffic-table.ts";
import { received } from "./testing/received-headers.ts";
import { RecordedChannel } from "./testing/recorded-channel.ts";

const term = 3 as Term;
const lastLog = { term, index: 9 as LogIndex };
const identityOf = (id: NodeId): PeerIdentity => ({
  clusterId: "c".repeat(32),
  nodeId: id,
  instanceId: String(id).repeat(32),
  featureLevel: 12,
});
const two = identityOf(nodeId(2));
const said = received(identityHeaders(two));

const append: AppendEntries = {
  kind: "appendEntries",
  term,
  leaderId: nodeId(1),
  prev: lastLog,
  entries: [],
  leaderCommit: lastLog.index,
  round: 1,
};
const appended: AppendEntriesResponse = {
  kind: "appendEntriesResponse",
  term,
  round: 1,
  minElectionTimeoutMs: 1_000,
  result: { kind: "success", lastMatch: lastLog },
};
const vote: PreVoteResponse = {
  kind: "preVoteResponse",
  term,
  campaignTerm: 4 as Term,
  granted: true,
};

let channel: RecordedChannel;
let link: PeerLink;
/** The instance id recorded for node 2. */
let recorded: string;
let answers: Message[];
let garbled: string[];
let lost: string[];
let nowMs: number;
/** The purpose of each dialed connection, oldest first. */
let dialed: string[];
beforeEach(() => {
  nowMs = 0;
  lost = [];
  dialed = [];
  channel = new RecordedChannel();
  recorded = two.instanceId;
  answers = [];
  garbled = [];
  link = new PeerLink(two.nodeId, "b:1", {
    dial: (_, { kind }) => {
      dialed.push(kind);
      return channel;
    },
    appends: new AppendEncoder(),
    traffic: new PeerTrafficTable(),
    admission: new PeerAdmission({
      identity: identityOf(nodeId(1)),
      directory: { lastApplied: lastLog.index, instanceOf: () => recorded },
      onContact: () => undefined,
      logger: silentLogger,
      metrics: { peersRefused: 0 },
    }),
    listener: {
      answered: (_, answer) => answers.push(answer),
      garbled: (_, error) => garbled.push(String(error)),
      present: () => undefined,
      lost: (_, reason) => lost.push(reason),
      refused: () => undefined,
      installFailed: () => undefined,
    },
    nowMs: () => nowMs,
    random: () => 0,
    electionTimeoutMs: 1_000,
    peerQueueBytesMax: 200,
    snapshotCallTimeoutMs: 1_000,
    setTimer: () => ({ cancel: () => undefined }),
  });
});

describe("PeerLink", () => {
  it("rejects a response that names a different member", () => {
    link.send(append);
    const [stream] = channel.opened;
    stream?.call.greeted?.(said);
    stream?.listener.received(encodeAppendEntriesResponse(nodeId(3), appended));
    expect(answers).toEqual([]);
    expect(garbled).toEqual([
      expect.stringContaining("response from node 3 on the link to node 2"),
    ]);
    stream?.listener.received(encodeAppendEntriesResponse(two.nodeId, appended));
    expect(answers).toEqual([appended]);
  });

  it("accepts votes only from the instance ID recorded for the member", () => {
    for (const instance of ["9".repeat(32), two.instanceId]) {
      recorded = instance;
      link.send({ kind: "preVote", term: vote.campaignTerm, lastLog });
      const question = channel.asked.pop();
      question?.call.greeted?.(said);
      question?.answer(encodePreVoteResponse(vote));
      expect(answers).toEqual(instance === two.instanceId ? [vote] : []);
    }
  });

  it("sends heartbeats on a second connection while the first is stalled", () => {
    link.send(append);
    channel.opened[0]?.call.greeted?.(said);
    link.send(append);
    nowMs = 290;
    link.send(append);
    expect(dialed).toEqual(["consensus"]);
    nowMs = 310;
    link.send({ ...append, round: 4 });
    expect(dialed).toEqual(["consensus", "pulse"]);
    const [beat] = channel.asked;
    beat?.call.greeted?.(said);
    const result = { kind: "success", lastMatch: LOG_ORIGIN } as const;
    const answer = { ...appended, round: 4, result };
    beat?.answer(encodeAppendEntriesResponse(two.nodeId, answer));
    expect(answers).toEqual([{ ...answer, isPulse: true }]);
  });

  it("keeps a connection open as long as bytes keep arriving, however late the response is", () => {
    link.send(append);
    channel.opened[0]?.call.greeted?.(said);
    for (channel.bytesReceived = 0; nowMs < 5_000; nowMs += 500) {
      channel.bytesReceived += 17;
      expect(link.send(append)).toBe(true);
    }
    nowMs += 1_001;
    expect(link.send(append)).toBe(false);
    expect(lost).toEqual(["silent for 1000 ms"]);
  });

  it("drops an idle connection that receives no keepalives", () => {
    link.prepare();
    channel.bytesReceived = 100;
    channel.opened[0]?.call.greeted?.(said);
    link.prepare();
    for (nowMs = 1_000; nowMs <= 3_000; nowMs += 1_000) link.prepare();
    expect(lost).toEqual([]);
    link.prepare();
    expect(lost).toEqual(["no keepalive for 3000 ms"]);
  });

  it("keeps the connection open as long as its send queue drains", () => {
    for (let round = 0; round < 100; round += 1) {
      expect(link.send(append)).toBe(true);
      channel.opened[0]?.taken.pop()?.();
    }
    expect(channel.opened).toHaveLength(1);
  });
});
