import type { NodeMirror } from "./node-mirror.ts";
import type { Checker } from "./witness.ts";

/**
 * Monotonic state: a node's term, vote and commit index never regress. Across a restart this covers
 * only the terms and votes that it sent, as the commit index may be relearned.
 */
export function monotonicState(): Checker {
  /** The vote of each data directory, by term. */
  const votes = new Map<NodeMirror, Map<number, number>>();
  const sentTerms = new Map<NodeMirror, number>();
  return {
    rule: "I6",
    stepped(mirror, status, before) {
      const sent = sentTerms.get(mirror) ?? 0;
      if (status.term < sent)
        return `is in term ${status.term} after sending a message in term ${sent}`;
      if (before === undefined) return undefined;
      if (status.term < before.term) return `term goes back from ${before.term} to ${status.term}`;
      if (status.commitIndex < before.commitIndex) {
        return `commit index goes back from ${before.commitIndex} to ${status.commitIndex}`;
      }
      const sameTerm = status.term === before.term && before.votedFor !== undefined;
      if (sameTerm && status.votedFor !== before.votedFor) {
        return `votes for ${status.votedFor} in term ${status.term} after voting for ${before.votedFor}`;
      }
      return undefined;
    },
    sending(mirror, { to, message }) {
      if (message.kind === "preVote") return undefined; // A pre-vote's term is only proposed.
      const { nodeId } = mirror;
      sentTerms.set(mirror, Math.max(message.term, sentTerms.get(mirror) ?? 0));
      const granted = message.kind === "requestVoteResponse" && message.granted;
      const candidate = message.kind === "requestVote" ? nodeId : granted ? to : undefined;
      if (candidate === undefined) return undefined;
      const own = votes.get(mirror) ?? new Map<number, number>();
      votes.set(mirror, own);
      const other = own.get(message.term);
      own.set(message.term, candidate);
      if (other === undefined || other === candidate) return undefined;
      return `votes for ${candidate} in term ${message.term} after voting for ${other}`;
    },
  };
}
