import type { LogId, LogIndex, NodeId, Term } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { Entry } from "../entry.ts";
import { followConfiguration } from "../membership/follow-configuration.ts";
import type { AppendEntries, AppendResult } from "../message.ts";
import type { RaftState } from "../state.ts";
import { followSender, isRival } from "./follow-sender.ts";

/**
 * Handles an AppendEntries request (Raft §5.3; Figure 2, receiver rules 1-5). Existing entries are
 * skipped, a conflicting suffix is replaced, and the rest is appended. A rejection carries a hint,
 * so the leader probes once per term instead of once per entry. Committed entries never change
 * (§5.4); a conflict with one halts the node.
 */
export function onAppendEntries(node: RaftState, from: NodeId, request: AppendEntries): void {
  if (request.term < node.term) {
    respond(node, from, request, { kind: "higherTerm" });
    return;
  }
  if (request.leaderId !== from || isRival(node, from, request.term) || !isWellFormed(request)) {
    node.droppedMessages++;
    return;
  }
  followSender(node, from, request.term);

  const conflict = checkPrevious(node, request.prev);
  if (conflict !== undefined) {
    respond(node, from, request, conflict);
    return;
  }
  const fresh = entriesToAppend(node, request);
  if (fresh.length > 0) replaceSuffix(node, fresh);
  const verified = (request.prev.index + request.entries.length) as LogIndex;
  node.advanceCommit(Math.min(request.leaderCommit, verified) as LogIndex);
  followConfiguration(node);

  if (fresh.length > 0) {
    const lastMatch = { term: request.entries[request.entries.length - 1]!.term, index: verified };
    respondAfterPersist(node, from, request, { kind: "success", lastMatch });
    return;
  }
  // Nothing new needs writing, so respond immediately with what is already durable. Otherwise a
  // slow sync would make a healthy leader appear to have lost its followers
  // (rule: minimal-sync-wait).
  const index = Math.min(verified, node.durability.index) as LogIndex;
  const lastMatch = { term: termWithin(node, request, index), index };
  respond(node, from, request, { kind: "success", lastMatch });
}

/**
 * Entries must be contiguous after `prev`, with terms that never decrease or exceed the request's
 * term. Term 0 is valid only at index 0.
 */
function isWellFormed(request: AppendEntries): boolean {
  let { term, index } = request.prev;
  if (request.term === 0 || (term === 0) !== (index === 0)) return false;
  for (const entry of request.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term === 0) return false;
    ({ term, index } = entry);
  }
  return term <= request.term;
}

/** The AppendEntries consistency check. Returns a conflict hint if the logs differ at `prev`. */
function checkPrevious(node: RaftState, prev: LogId): AppendResult | undefined {
  const { log } = node;
  const term = log.termAt(prev.index);
  if (term === prev.term) return undefined;
  if (term === "absent") {
    return { kind: "conflict", term: undefined, index: (log.lastIndex + 1) as LogIndex };
  }
  // Everything below the base is committed, and a leader has every committed entry (§5.4.3).
  if (term === "compacted") return undefined;
  invariant(
    prev.index > node.commitIndex,
    () =>
      `the leader has term ${prev.term} at committed index ${prev.index}, but this node has term ${term}`,
  );
  const first = Math.max(log.firstIndexOfTermAt(prev.index), node.commitIndex + 1) as LogIndex;
  return { kind: "conflict", term, index: first };
}

/**
 * Returns the request's entries from the first one that the log lacks. Only a conflict truncates,
 * so a delayed, shorter request removes nothing.
 */
function entriesToAppend(node: RaftState, request: AppendEntries): readonly Entry[] {
  const { log } = node;
  const { entries } = request;
  for (let at = 0; at < entries.length; at++) {
    const entry = entries[at]!;
    const term = log.termAt(entry.index);
    if (term === entry.term || term === "compacted") continue;
    return at === 0 ? entries : entries.slice(at);
  }
  return [];
}

function replaceSuffix(node: RaftState, fresh: readonly Entry[]): void {
  const first = fresh[0]!.index;
  if (first <= node.log.lastIndex) node.truncateFrom(first);
  node.append(fresh);
}

/** Returns the term at `index`, taken from the request or the local log. */
function termWithin(node: RaftState, request: AppendEntries, index: LogIndex): Term {
  if (index === request.prev.index) return request.prev.term;
  if (index > request.prev.index) return request.entries[index - request.prev.index - 1]!.term;
  const known = node.log.termAt(index);
  return typeof known === "number" ? known : node.log.base.term;
}

function respond(node: RaftState, to: NodeId, request: AppendEntries, result: AppendResult): void {
  node.post(to, response(node, request, result));
}

function respondAfterPersist(
  node: RaftState,
  to: NodeId,
  request: AppendEntries,
  result: AppendResult,
): void {
  node.postAfterPersist(to, response(node, request, result));
}

function response(node: RaftState, request: AppendEntries, result: AppendResult) {
  return {
    kind: "appendEntriesResponse",
    term: node.term,
    round: request.round,
    minElectionTimeoutMs: node.advertisedTimeoutMs,
    result,
  } as const;
}
