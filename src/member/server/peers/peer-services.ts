import type { NodeId } from "../../../base/ids.ts";
import type { AppendEntries, Message } from "../../../raft/message.ts";
import { decodeAppendEntriesRequest } from "../../../wire/codec/append-entries-request.ts";
import { encodeAppendEntriesResponse } from "../../../wire/codec/append-entries-response.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { election, peer, replication, storage } from "../../../wire/proto/index.ts";
import type { PeerIdentity } from "../../node/members/handshake.ts";
import {
  type ServedCall,
  type ServedService,
  type ServeStream,
  type ServeUnary,
  StatusError,
} from "../../node/streams/served-call.ts";
import { installSnapshot } from "./install-snapshot-call.ts";
import { memberStream } from "./member-stream.ts";
import {
  type Addressed,
  decodePreVote,
  decodeReadIndex,
  decodeRequestVote,
  decodeTimeoutNow,
  encodePreVoteResponse,
  encodeReadIndexResponse,
  encodeRequestVoteResponse,
} from "./peer-codec.ts";
import { readIdTag } from "./peer-tags.ts";
import type { PeerTransport } from "./peer-transport.ts";
import type { SnapshotSource } from "./snapshot-source.ts";
import { STREAM_SNAPSHOT_DEFAULTS, streamSnapshot } from "./stream-snapshot-call.ts";

/** Describes how a unary RPC's request reaches the node and how its response is sent back. */
interface UnaryRule {
  readonly decode: (bytes: Uint8Array) => Addressed<Message>;
  /** Whether a removed member may call, as a removed leader does to transfer leadership. */
  readonly fromRemoved?: boolean;
  /** The response to wait for. If `undefined`, the call returns an empty response immediately. */
  readonly answer?: AnswerRule;
}

interface AnswerRule {
  readonly kind: Message["kind"];
  readonly tag: (request: Message) => string;
  readonly encode: (answer: Message, self: NodeId) => Uint8Array;
}

/**
 * The gRPC services that only members may call: those of the Rust d-engine, plus our own
 * PeerService. StreamSnapshot is served only if `source` is given.
 */
export function peerServices(
  transport: PeerTransport,
  source?: SnapshotSource,
): readonly ServedService[] {
  const unary = (rule: UnaryRule): ServeUnary => serveUnary(rule, transport);
  return [
    {
      service: replication.RaftReplicationService,
      unary: { AppendEntries: unary(appendEntries) },
      streams: { StreamAppendEntries: streamAppendEntries(transport) },
    },
    { service: election.RaftElectionService, unary: { RequestVote: unary(requestVote) } },
    {
      service: storage.SnapshotService,
      streams: {
        InstallSnapshot: installSnapshot(transport),
        ...(source === undefined ? {} : { StreamSnapshot: snapshotsOf(source, transport) }),
      },
    },
    {
      service: peer.PeerService,
      unary: {
        PreVote: unary(preVote),
        TimeoutNow: unary(timeoutNow),
        ReadIndex: unary({ decode: decodeReadIndex, answer: readIndexAnswer }),
      },
      streams: { StreamReadIndex: streamReadIndex(transport) },
    },
  ];
}

const appendEntries: UnaryRule = {
  decode: (bytes) => addressedAppend(decodeAppendEntriesRequest(bytes, new Slab())),
  answer: {
    kind: "appendEntriesResponse",
    tag: (request) => String((request as AppendEntries).round),
    encode: (answer, self) =>
      encodeAppendEntriesResponse(self, expectKind(answer, "appendEntriesResponse")),
  },
};

const requestVote: UnaryRule = {
  decode: decodeRequestVote,
  answer: {
    kind: "requestVoteResponse",
    tag: () => "",
    encode: (answer) => encodeRequestVoteResponse(expectKind(answer, "requestVoteResponse")),
  },
};

const preVote: UnaryRule = {
  decode: decodePreVote,
  answer: {
    kind: "preVoteResponse",
    tag: (request) => String(expectKind(request, "preVote").term),
    encode: (answer) => encodePreVoteResponse(expectKind(answer, "preVoteResponse")),
  },
};

const timeoutNow: UnaryRule = { decode: decodeTimeoutNow, fromRemoved: true };

const readIndexAnswer: AnswerRule = {
  kind: "readIndexResponse",
  tag: (request) => readIdTag(expectKind(request, "readIndex").id),
  encode: (answer) => encodeReadIndexResponse(expectKind(answer, "readIndexResponse")),
};

function snapshotsOf(source: SnapshotSource, transport: PeerTransport): ServeStream {
  const { bytesPerSecondMax = STREAM_SNAPSHOT_DEFAULTS.bytesPerSecondMax } = source;
  return streamSnapshot(transport, source, { ...STREAM_SNAPSHOT_DEFAULTS, bytesPerSecondMax });
}

function streamAppendEntries(transport: PeerTransport): ServeStream {
  return memberStream(transport.admission, (call, member) => {
    sendIdentity(call, transport);
    const from = member.nodeId;
    const slab = new Slab();
    const decode = (bytes: Uint8Array): Addressed<AppendEntries> =>
      addressedAppend(decodeAppendEntriesRequest(bytes, slab));
    call.hurry?.();
    call.lend?.();
    call.acceptAnySize?.();
    transport.inbound.add(from, call);
    return {
      received: (bytes) => transport.deliver(from, read(bytes, decode, member, transport)),
      inputEnded: () => call.end(),
      closed: () => transport.inbound.remove(from, call),
    };
  });
}

/** Serves a stream of ReadIndex requests. Pending requests are dropped if the stream breaks. */
function streamReadIndex(transport: PeerTransport): ServeStream {
  return memberStream(transport.admission, (call, member) => {
    sendIdentity(call, transport);
    const from = member.nodeId;
    const { kind, tag, encode } = readIndexAnswer;
    call.hurry?.();
    return {
      received: (bytes) => {
        const request = read(bytes, decodeReadIndex, member, transport);
        transport.pending.add(from, {
          kind,
          tag: tag(request),
          answer: (answer) => call.send(encode(answer, transport.identity.nodeId)),
        });
        transport.deliver(from, request);
      },
      inputEnded: () => call.end(),
      closed: () => undefined,
    };
  });
}

/** Sends this node's identity to an admitted member. */
function sendIdentity(call: ServedCall, transport: PeerTransport): void {
  transport.calledAt(call.authority);
  call.greet(transport.admission.ownHeaders());
}

function serveUnary(rule: UnaryRule, transport: PeerTransport): ServeUnary {
  const { admission, pending } = transport;
  return (bytes, call) => {
    const seen = admission.admitCaller(call.headers);
    const admitted = rule.fromRemoved && "removed" in seen ? seen.removed : seen;
    if ("reason" in admitted) throw admission.refusal(admitted);
    const from = admitted.peer.nodeId;
    const request = read(bytes, rule.decode, admitted.peer, transport);
    call.greet(admission.ownHeaders());
    const { answer: expected } = rule;
    if (expected === undefined) {
      transport.deliver(from, request);
      return { body: new Uint8Array(0) };
    }
    return new Promise((resolve, reject) => {
      const forget = pending.add(from, {
        kind: expected.kind,
        tag: expected.tag(request),
        answer: (answer) => resolve({ body: expected.encode(answer, admission.identity.nodeId) }),
      });
      const { signal } = call;
      const gone = (): void => {
        forget();
        reject(signal.reason);
      };
      signal.addEventListener("abort", gone, { once: true });
      transport.deliver(from, request);
    });
  };
}

/** Decodes a request and checks that its sender matches the connection's identity. */
function read<M extends Message>(
  bytes: Uint8Array,
  decode: (bytes: Uint8Array) => Addressed<M>,
  { nodeId: sender }: PeerIdentity,
  { metrics, traffic }: PeerTransport,
): M {
  traffic.of(sender).receivedBytes += bytes.length;
  let reason: string;
  try {
    const { from, message } = decode(bytes);
    if (from === sender) return message;
    reason = `node ${sender} sent a message that names node ${from} as its sender`;
  } catch (error) {
    reason = `malformed request from node ${sender}: ${String(error)}`;
  }
  metrics.malformedMessages++;
  throw new StatusError("INVALID_ARGUMENT", reason);
}

function addressedAppend(message: AppendEntries): Addressed<AppendEntries> {
  return { from: message.leaderId, message };
}

function expectKind<K extends Message["kind"]>(
  message: Message,
  kind: K,
): Extract<Message, { kind: K }> {
  if (message.kind !== kind) throw new TypeError(`expected ${kind}, got ${message.kind}`);
  return message as Extract<Message, { kind: K }>;
}
