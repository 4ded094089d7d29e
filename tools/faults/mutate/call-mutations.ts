import type { Mutation } from "./mutation.js";

const codec = "packages/codec/src";
const client = "packages/client/src";
const node = "packages/node/src";
const server = "packages/server/src";
const services = "packages/server/test/services";

/** Bugs in how a node serves calls, on any transport. */
const served: readonly Mutation[] = [
  {
    name: "answers-behind-the-end",
    breaks: "responses sent after a call has ended are dropped",
    file: `${node}/streams/carried-call.ts`,
    find: "if (!this.#isOver) this.write(message, taken);",
    replace: "this.write(message, taken);",
    tests: [`${node}/streams/carried-call.test.ts`],
  },
  {
    name: "call-refused-at-its-start-stays-open",
    breaks: "a call that ends while it is being set up is released",
    file: `${node}/streams/carried-call.ts`,
    find: "if (this.#isOver) stream.closed();\n      else this.#stream = stream;",
    replace: "this.#stream = stream;",
    tests: [`${node}/streams/carried-call.test.ts`],
  },
  {
    name: "ended-streams-count-on",
    breaks: "ended streams do not count toward the stream limits",
    file: `${node}/streams/open-calls.ts`,
    find: "this.#calls.delete(call);",
    replace: "",
    tests: [`${node}/streams/open-calls.test.ts`],
  },
  {
    name: "stopping-node-drops-its-operations",
    breaks: "a stopping node finishes the operations that it accepted",
    file: `${node}/streams/open-calls.ts`,
    find: "if (stream.drain === undefined) call.end(shuttingDown());\n      else stream.drain();",
    replace: "call.end(shuttingDown());",
    tests: [`${node}/streams/open-calls.test.ts`],
  },
  {
    name: "reader-loses-its-stream-in-time",
    breaks: "a reader that keeps up is never disconnected",
    file: `${node}/streams/one-request.ts`,
    find: "      unsent -= 1;\n",
    replace: "",
    tests: [`${node}/streams/one-request.test.ts`],
  },
  {
    name: "watch-outlives-its-call",
    breaks: "a call that ends at its first response leaks nothing",
    file: `${node}/streams/one-request.ts`,
    find: "else close();",
    replace: "",
    tests: [`${node}/streams/one-request.test.ts`],
  },
  {
    name: "unknown-outcome-by-a-number",
    breaks: "upstream clients get only error codes that they know",
    file: `${node}/streams/call-end.ts`,
    find: 'code === "OUTCOME_UNKNOWN" && !ownCodes',
    replace: 'code === "OUTCOME_UNKNOWN" && ownCodes',
    tests: [`${node}/streams/call-end.test.ts`],
  },
  {
    name: "scans-wait-for-ever",
    breaks: "sessionScansMax limits concurrent scans, not their total",
    file: `${node}/streams/operations/node-operations.ts`,
    find: "    this.#scans -= 1;\n",
    replace: "",
    tests: [`${node}/streams/operations/node-operations.test.ts`],
  },
  {
    name: "contract-watches-never-leave",
    breaks: "an ended watch releases its quota",
    file: `${node}/streams/watch/contract-watch.ts`,
    find: "      quota.leave(connection);\n",
    replace: "",
    tests: [`${node}/streams/watch/contract-watch.test.ts`],
  },
  {
    name: "node-that-is-not-ready-gets-calls",
    breaks: "a node that is not ready fails its readiness check",
    file: `${node}/services/health.ts`,
    find: "(needsReady ? ready : live)",
    replace: "(needsReady ? live : ready)",
    tests: [`${services}/health-service.test.ts`],
  },
  {
    name: "leader-in-no-trailer",
    breaks: "upstream clients are redirected to the leader",
    file: `${server}/wire/http2/served-calls.ts`,
    find: "this.exchange.end(leader === undefined ? undefined : leaderTrailers(leader));",
    replace: "this.exchange.end();",
    tests: [`${services}/raft-client-service.test.ts`],
  },
];

/** Bugs in peer admission and instance tracking. */
const members: readonly Mutation[] = [
  {
    name: "removed-member-is-let-in",
    breaks: "a removed member is refused and stops",
    file: `${node}/members/peer-admission.ts`,
    find: "if (by === undefined) return this.#refuseFormer(peer) ?? this.#admitInbound(peer);",
    replace: "return this.#refuseFormer(peer) ?? this.#admitInbound(peer);",
    tests: [`${node}/members/peer-admission.test.ts`],
  },
  {
    name: "removal-told-by-a-stranger",
    breaks: "only a verified member can report a removal",
    file: `${node}/members/handshake.ts`,
    find: "return refusePeer(local, read.identity, directory) === undefined ? by : undefined;",
    replace: "return by;",
    tests: [`${node}/members/handshake.test.ts`],
  },
  {
    name: "first-contacts-not-recorded",
    breaks: "a replaced directory never votes",
    file: `${node}/members/start-member.ts`,
    find: "[registrar, levels] = [instances, features];",
    replace: "levels = features;",
    tests: [`${node}/members/start-member.test.ts`],
  },
  {
    name: "stranger-lets-itself-in",
    breaks: "joining requires the cluster secret",
    file: `${node}/services/join-cluster.ts`,
    find: "checkSecret(secret, headers, joiner);",
    replace: "",
    tests: [`${node}/services/join-cluster.test.ts`],
  },
];

/** Bugs in the connections between members. */
const peers: readonly Mutation[] = [
  {
    name: "vote-of-a-replaced-directory-counts",
    breaks: "responses from a replaced directory are ignored",
    file: `${server}/peers/peer-connection.ts`,
    find: "accepted = this.#options.refuse(headers) === undefined;",
    replace: "accepted = this.#options.refuse(headers) !== headers;",
    tests: [`${server}/peers/peer-link.test.ts`],
  },
  {
    name: "sent-bytes-stay-queued",
    breaks: "sent bytes do not count toward a peer's queue limit",
    file: `${server}/peers/peer-connection.ts`,
    find: "if (this.#stream === stream) this.#queuedBytes -= bytes.length;",
    replace: "",
    tests: [`${server}/peers/peer-link.test.ts`],
  },
  {
    name: "answer-counted-for-another-member",
    breaks: "each replica counts only once toward a quorum",
    file: `${server}/peers/peer-link.ts`,
    find: "if (nodeId === this.#peer) return response;",
    replace: "if (nodeId > 0) return response;",
    tests: [`${server}/peers/peer-link.test.ts`],
  },
  {
    name: "old-stream-takes-the-new-one-along",
    breaks: "a leader that reconnects still gets responses",
    file: `${server}/peers/inbound-streams.ts`,
    find: "if (this.#streams.get(peer)?.stream === stream) this.#streams.delete(peer);",
    replace: "this.#streams.delete(peer);",
    tests: [`${server}/peers/inbound-streams.test.ts`],
  },
  {
    name: "chunk-waits-for-who-has-gone",
    breaks: "an abandoned snapshot transfer is closed",
    file: `${server}/peers/snapshot-learner.ts`,
    find: "    this.#reject(gone());\n    this.#rejectSend(gone());",
    replace: "    this.#reject(gone());",
    tests: [`${server}/peers/snapshot-learner.test.ts`],
  },
  {
    name: "broken-call-repeated",
    breaks: "a write that may have been applied is not resent",
    file: "packages/rpc/src/client/client-connection.ts",
    find: "isUntouched: code === H2_CODE.refusedStream",
    replace: "isUntouched: true",
    tests: ["packages/rpc/test/http2-calls.test.ts"],
  },
  {
    name: "peers-dialed-in-plaintext",
    breaks: "peer traffic is encrypted when TLS is configured",
    file: `${server}/wire/dial.ts`,
    find: "tls: security?.tlsFor()",
    replace: "tls: undefined",
    tests: [`${server}/wire/dial.test.ts`],
  },
  {
    name: "appends-as-large-as-a-request",
    breaks: "every log entry can be replicated",
    file: `${server}/wire/message-sizes.ts`,
    find: "Math.max(partBytesMin, room)",
    replace: "Math.max(partBytesMin, requestBytesMax)",
    tests: [`${server}/wire/message-sizes.test.ts`],
  },
];

/** Bugs in how clients make calls and members forward them. */
const made: readonly Mutation[] = [
  {
    name: "forwarded-although-it-may-be-done",
    breaks: "a forwarded write is applied at most once",
    file: `${node}/clients/leader-link.ts`,
    find: '!isEngineError(error) || error.outcome !== "rejected"',
    replace: "!isEngineError(error)",
    tests: [`${node}/clients/forwarding-client.test.ts`],
  },
  {
    name: "forwarded-call-restarts-its-deadline",
    breaks: "a forwarded call keeps its original deadline",
    file: `${node}/clients/leader-link.ts`,
    find: "timeoutMs: leftMs",
    replace: "timeoutMs: options?.timeoutMs ?? timeoutMs",
    tests: [`${node}/clients/forwarding-client.test.ts`],
  },
  {
    name: "process-let-go-by-one-of-two",
    breaks: "a process does not exit while it awaits a response",
    file: `${node}/clients/process-ref.ts`,
    find: "if (!held) return;",
    replace: "",
    tests: [`${server}/process-ref.test.ts`],
  },
  {
    name: "connection-closed-under-its-calls",
    breaks: "a membership change does not break calls in flight",
    file: `${client}/connections/node-connections.ts`,
    find: "if (wanted.has(address) || !connection.isIdle) continue;",
    replace: "if (wanted.has(address)) continue;",
    tests: [`${client}/connections/node-connections.test.ts`],
  },
  {
    name: "aborted-write-is-sent",
    breaks: "a write aborted before it was sent has no effect",
    file: `${client}/connections/connection.ts`,
    find: "      if (options.signal?.aborted) return this.#abortedBefore();\n      const rest",
    replace: "      const rest",
    tests: [`${client}/connections/node-connections.test.ts`],
  },
  {
    name: "end-overtakes-the-last-answers",
    breaks: "responses sent before a call ends are delivered",
    file: `${client}/legacy/grpc-calls.ts`,
    find: 'call.on("end", () =>',
    replace: 'call.on("status", () =>',
    tests: ["packages/client/test/grpc-calls.test.ts"],
  },
  {
    name: "put-in-the-form-of-later-versions",
    breaks: "every version can decode a plain put",
    file: `${codec}/put-command.ts`,
    find: "put.lease || undefined",
    replace: "put.lease",
    tests: [`${codec}/write-command.test.ts`],
  },
  {
    name: "key-ends-early-at-older-versions",
    breaks: "a TTL is rounded up to seconds, so no key expires early",
    file: `${codec}/put-command.ts`,
    find: "Math.ceil(ttlMs / 1000)",
    replace: "Math.floor(ttlMs / 1000)",
    tests: [`${codec}/write-command.test.ts`],
  },
];

export const callMutations: readonly Mutation[] = [...served, ...members, ...peers, ...made];
