import { assertNever } from "../../base/invariant.ts";
import type { Message } from "../../raft/message.ts";
import type { NodeMirror } from "./node-mirror.ts";
import type { Checker } from "./witness.ts";

/** Sync before send: no message depends on a term, vote or entry that is not durable yet. */
export function syncBeforeSend(): Checker {
  return {
    rule: "I11",
    sending(mirror, { to, message }) {
      const saved = mirror.durable.hardState;
      // A pre-vote carries the sender's term plus one.
      const term = message.kind === "preVote" ? message.term - 1 : message.term;
      if (term > (saved?.term ?? 0)) {
        return `sends ${message.kind} in term ${term}, but its durable term is ${saved?.term ?? 0}`;
      }
      return checkContent(mirror, to, message);
    },
  };
}

function checkContent(mirror: NodeMirror, to: number, message: Message): string | undefined {
  const { durable } = mirror;
  switch (message.kind) {
    case "requestVote":
      return checkVote(mirror, mirror.nodeId, message.term);
    case "requestVoteResponse":
      return message.granted ? checkVote(mirror, to, message.term) : undefined;
    case "appendEntriesResponse": {
      if (message.result.kind !== "success") return undefined;
      const { term, index } = message.result.lastMatch;
      if (mirror.survives(index, term)) return undefined;
      // One sync may cover both the entry and its replacement from a later term. The old leader
      // cannot tell this from a delayed response, so it is safe.
      const isOld = message.term < (durable.hardState?.term ?? 0);
      if (isOld && mirror.wasDurable(index, term)) return undefined;
      const found = durable.termAt(index) ?? "nothing";
      return `acknowledges entry ${index} of term ${term}, but the durable term there is ${found}`;
    }
    case "appendEntries":
    case "preVote":
    case "preVoteResponse":
    case "timeoutNow":
    case "readIndex":
    case "readIndexResponse":
    case "installSnapshot":
    case "installSnapshotResponse":
      return undefined;
    default:
      return assertNever(message);
  }
}

/** The vote must be durable, unless a later term already is. */
function checkVote({ durable }: NodeMirror, candidate: number, term: number): string | undefined {
  const saved = durable.hardState;
  if (saved !== undefined && saved.term > term) return undefined;
  if (saved?.term === term && saved.votedFor === candidate) return undefined;
  return `votes for ${candidate} in term ${term}, but its durable state is ${JSON.stringify(saved)}`;
}
