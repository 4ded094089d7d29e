import type { Mutation } from "./mutation.js";

const handlers = "packages/core/src/handlers";

/** Bugs in elections. */
const elections: readonly Mutation[] = [
  {
    name: "vote-without-log-check",
    breaks: "leader completeness: voters compare logs (§5.4.1)",
    file: `${handlers}/request-vote.ts`,
    find: "if (compareLogIds(request.lastLog, node.log.last) < 0) {",
    replace: "if (request.lastLog.index < 0) {",
    tests: [`${handlers}/request-vote.test.ts`],
  },
  {
    name: "two-votes-a-term",
    breaks: "election safety: one vote per term",
    file: `${handlers}/request-vote.ts`,
    find: "if (node.votedFor !== undefined) {",
    replace: "if (node.votedFor === node.id) {",
    tests: [`${handlers}/request-vote.test.ts`],
  },
  {
    name: "vote-sent-before-persisted",
    breaks: "a vote is durable before it is sent",
    file: `${handlers}/request-vote.ts`,
    find: 'node.post(to, { kind: "requestVoteResponse", term, granted, lastLog: node.log.last });',
    replace:
      'node.outbox.send({ to, message: { kind: "requestVoteResponse", term, granted, ' +
      "lastLog: node.log.last } });",
    tests: [`${handlers}/request-vote.test.ts`],
  },
  {
    name: "vote-asked-before-persisted",
    breaks: "a candidate's term is durable before it requests votes",
    file: "packages/core/src/transitions.ts",
    find: "node.postAfterPersist(peer, message);",
    replace: "node.outbox.send({ to: peer, message });",
    tests: ["packages/core/test/paper/5.2", "packages/core/test/scenarios"],
  },
  {
    name: "vote-not-written",
    breaks: "a vote survives a restart",
    file: `${handlers}/request-vote.ts`,
    find: "node.votedFor = from;\n  node.saveTermAndVote();",
    replace: "node.votedFor = from;",
    tests: [`${handlers}/request-vote.test.ts`],
  },
  {
    name: "adopted-term-not-written",
    breaks: "a new term is persisted when it is adopted",
    file: "packages/core/src/transitions.ts",
    find: "node.votedFor = undefined;\n    node.saveTermAndVote();",
    replace: "node.votedFor = undefined;",
    tests: ["packages/core/test/paper/5.1", `${handlers}/request-vote.test.ts`],
  },
  {
    name: "vote-forgotten-at-restart",
    breaks: "a restarted node remembers its vote",
    file: "packages/core/src/state.ts",
    find: "this.votedFor = setup.hardState?.votedFor;",
    replace: "this.votedFor = undefined;",
    tests: ["packages/core/test/scenarios", "packages/core/test/paper/5.2"],
  },
  {
    name: "half-is-a-majority",
    breaks: "any two quorums overlap",
    file: "packages/core/src/quorum/majority.ts",
    find: "return (count >>> 1) + 1;",
    replace: "return (count + 1) >>> 1;",
    tests: ["packages/core/src/quorum"],
  },
  {
    name: "no-stickiness",
    breaks: "a live leader is not deposed",
    file: `${handlers}/request-vote.ts`,
    find: "if (!request.leadershipTransfer && hasRecentLeader(node, from)) {",
    replace: "if (!request.leadershipTransfer && node.nowMs < 0) {",
    tests: [`${handlers}/request-vote.test.ts`],
  },
  {
    name: "pre-vote-raises-the-term",
    breaks: "a pre-vote request changes no term",
    file: `${handlers}/request-vote.ts`,
    find: '  node.post(from, {\n    kind: "preVoteResponse",',
    replace:
      '  if (request.term > node.term) adoptTerm(node, request.term, "asked");\n' +
      '  node.post(from, {\n    kind: "preVoteResponse",',
    tests: [`${handlers}/request-vote.test.ts`],
  },
  {
    name: "no-check-quorum",
    breaks: "a leader without a quorum steps down",
    file: `${handlers}/tick.ts`,
    find: "if (node.nowMs - heardMs > node.options.electionTimeoutMs) {",
    replace: "if (node.nowMs - heardMs > Number.POSITIVE_INFINITY) {",
    tests: [`${handlers}/tick.test.ts`],
  },
  {
    name: "late-timeout-now",
    breaks: "a TimeoutNow from an earlier term is ignored",
    file: `${handlers}/transfer.ts`,
    find: "request.term === node.term && role.kind",
    replace: "role.kind",
    tests: [`${handlers}/transfer.test.ts`],
  },
  {
    name: "pre-vote-refusal-leaves-term",
    breaks: "a node with a stale term catches up from a refusal",
    file: `${handlers}/vote-responses.ts`,
    find: `export function onPreVoteResponse(node: RaftState, from: NodeId, response: PreVoteResponse): void {
  if (response.term > node.term) {`,
    replace: `export function onPreVoteResponse(node: RaftState, from: NodeId, response: PreVoteResponse): void {
  if (response.term < 0) {`,
    tests: ["packages/core/test/paper/thesis-9.6", "packages/core/test/scenarios"],
  },
  {
    name: "lowered-timeout-at-once",
    breaks: "a restarted node honors the timeout that it last promised",
    file: "packages/core/src/state.ts",
    find: "return this.nowMs - this.startedMs >= this.persistedTimeoutMs;",
    replace: "return true;",
    tests: ["packages/core/test/scenarios"],
  },
];

/** Bugs in log matching on followers. */
const matching: readonly Mutation[] = [
  {
    name: "previous-entry-unchecked",
    breaks: "log matching: the previous entry's term must match",
    file: `${handlers}/append-entries.ts`,
    find: "if (term === prev.term) return undefined;",
    replace: 'if (term !== "absent") return undefined;',
    tests: [`${handlers}/append-entries.test.ts`],
  },
  {
    name: "gap-accepted",
    breaks: "the log has no gaps",
    file: `${handlers}/append-entries.ts`,
    find: 'if (term === "absent") {',
    replace: 'if (term === "absent" && node.nowMs < 0) {',
    tests: [`${handlers}/append-entries.test.ts`],
  },
  {
    name: "truncated-without-conflict",
    breaks: "a follower truncates its log only on a conflict",
    file: `${handlers}/append-entries.ts`,
    find: 'if (term === entry.term || term === "compacted") continue;',
    replace:
      "if (term === entry.term && entry.index <= node.commitIndex) continue;\n" +
      '    if (term === "compacted") continue;',
    tests: [`${handlers}/append-entries.test.ts`],
  },
  {
    name: "higher-term-ignored",
    breaks: "a leader that sees a higher term steps down",
    file: `${handlers}/append-entries-response.ts`,
    find: "if (response.term > node.term) {\n    adoptTerm(",
    replace: "if (response.term > node.term) {\n    if (node.nowMs < 0) adoptTerm(",
    tests: [`${handlers}/append-entries-response.test.ts`],
  },
];

/** Bugs in advancing the commit index. */
const commits: readonly Mutation[] = [
  {
    name: "old-term-committed-by-count",
    breaks: "entries of earlier terms commit only indirectly (figure 8)",
    file: "packages/core/src/replication.ts",
    find: "  if (node.log.termAt(index) !== node.term) return false;\n",
    replace: "",
    tests: ["packages/core/test/paper/5.4", "packages/core/test/scenarios"],
  },
  {
    name: "own-log-counted-before-persisted",
    breaks: "a leader counts only its durable entries toward a commit",
    file: "packages/core/src/replication.ts",
    find: "if (id === node.id) return node.durability.index;",
    replace: "if (id === node.id) return node.log.lastIndex;",
    tests: ["packages/core/test/paper/5.3", "packages/core/test/scenarios"],
  },
  {
    name: "commit-beyond-verified",
    breaks: "a follower commits only entries that it has verified",
    file: `${handlers}/append-entries.ts`,
    find: "Math.min(request.leaderCommit, verified)",
    replace: "Math.min(request.leaderCommit, node.log.lastIndex)",
    tests: [`${handlers}/append-entries.test.ts`],
  },
  {
    name: "append-answered-before-persisted",
    breaks: "entries are durable before they are acknowledged",
    file: `${handlers}/append-entries.ts`,
    find: "    respondAfterPersist(node, from, request, {",
    replace: "    respond(node, from, request, {",
    tests: [`${handlers}/append-entries.test.ts`],
  },
  {
    name: "heartbeat-answered-beyond-durable",
    breaks: "a heartbeat response acknowledges only durable entries",
    file: `${handlers}/append-entries.ts`,
    find: "const index = Math.min(verified, node.durability.index) as LogIndex;",
    replace: "const index = verified;",
    tests: [`${handlers}/append-entries.test.ts`],
  },
  {
    name: "overwritten-write-acknowledged",
    breaks: "the sync of an overwritten entry does not count for its replacement",
    file: "packages/core/src/log/durability.ts",
    find: "for (const write of this.#pending) if (write.claim > last) write.claim = last;",
    replace: "",
    tests: ["packages/core/src/log/durability.test.ts"],
  },
  {
    name: "truncation-leaves-durable-index",
    breaks: "truncation lowers the durable index",
    file: "packages/core/src/log/durability.ts",
    find: "if (this.#index > last) this.#index = last;",
    replace: "",
    tests: ["packages/core/src/log/durability.test.ts"],
  },
];

/** Bugs in replication progress and flow control. */
const windows: readonly Mutation[] = [
  {
    name: "match-goes-back",
    breaks: "a late response never lowers the match index",
    file: "packages/core/src/progress/progress.ts",
    find: "const raises = matchIndex > this.matchIndex;",
    replace: "const raises = matchIndex !== this.matchIndex;",
    tests: ["packages/core/src/progress"],
  },
  {
    name: "window-without-bound",
    breaks: "in-flight appends to a follower are limited",
    file: "packages/core/src/progress/progress.ts",
    find: ": !this.inflight.full;",
    replace: ": true;",
    tests: ["packages/core/src/progress"],
  },
  {
    name: "stale-log-read-sent",
    breaks: "entries read before a truncation are not sent after it",
    file: `${handlers}/log-read.ts`,
    find: "node.log.termAt(entry.index) === entry.term;",
    replace: "entry.term > 0;",
    tests: ["packages/core/src/replication.test.ts", "packages/core/test"],
  },
];

export const coreMutations: readonly Mutation[] = [
  ...elections,
  ...matching,
  ...commits,
  ...windows,
];
