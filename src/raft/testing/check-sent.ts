import type { NodeId, Term } from "../../base/ids.ts";
import { assertNever, invariant } from "../../base/invariant.ts";
import type { AppendEntriesResponse, Envelope, Message } from "../message.ts";
import type { DurableModel } from "./durable-model.ts";

/**
 * Checks that a message depends on nothing that its sender could lose in a crash. The term, vote,
 * log position and election timeout that it reports must be durable when it is sent.
 *
 * @throws InvariantViolation
 */
export function checkSent(id: NodeId, { to, message }: Envelope, durable: DurableModel): void {
  const term = senderTermOf(message);
  const held = durable.hardState?.term ?? 0;
  invariant(
    held >= term,
    () => `I11: node ${id} sends ${message.kind} in term ${term}, but its durable term is ${held}`,
  );
  if (message.kind === "requestVote") {
    checkVote(id, id, message.term, durable);
    const { lastLog } = message;
    invariant(
      durable.everHeld(lastLog),
      () =>
        `I11: node ${id} campaigns with (${lastLog.term}, ${lastLog.index}) before it is durable`,
    );
  } else if (message.kind === "requestVoteResponse" && message.granted) {
    checkVote(id, to, message.term, durable);
  } else if (message.kind === "appendEntriesResponse") {
    checkAppendResponse(id, message, durable);
  } else if (message.kind === "installSnapshotResponse" && message.installed) {
    const { term, index } = message.lastIncluded;
    invariant(
      durable.everHeld(message.lastIncluded),
      () => `I11: node ${id} reports (${term}, ${index}) as installed before it is durable`,
    );
  } else if (message.kind === "installSnapshot") {
    const { term, index } = message.label.lastIncluded;
    invariant(
      index <= (durable.snapshot?.index ?? 0),
      () => `I11: node ${id} sends a snapshot of (${term}, ${index}) that is not durable`,
    );
  }
}

function checkVote(id: NodeId, candidate: NodeId, term: Term, durable: DurableModel): void {
  const vote = durable.voteIn(term);
  invariant(
    vote === candidate,
    () => `I11: node ${id} votes for ${candidate} in term ${term}, but its durable vote is ${vote}`,
  );
}

function checkAppendResponse(
  id: NodeId,
  { result, minElectionTimeoutMs }: AppendEntriesResponse,
  durable: DurableModel,
): void {
  const promised = durable.hardState?.minElectionTimeoutMs ?? 0;
  invariant(
    minElectionTimeoutMs <= promised,
    () =>
      `lease-timeouts: node ${id} promises an election timeout of ${minElectionTimeoutMs} ms, but has persisted only ${promised} ms`,
  );
  if (result.kind !== "success") return;
  const { term, index } = result.lastMatch;
  invariant(
    durable.everHeld(result.lastMatch),
    () => `I11: node ${id} acknowledges (${term}, ${index}) before it is durable`,
  );
}

/** The sender's current term, as implied by the message. */
function senderTermOf(message: Message): number {
  switch (message.kind) {
    case "preVote":
      return message.term - 1;
    case "appendEntries":
    case "appendEntriesResponse":
    case "requestVote":
    case "requestVoteResponse":
    case "preVoteResponse":
    case "timeoutNow":
    case "readIndex":
    case "readIndexResponse":
    case "installSnapshot":
    case "installSnapshotResponse":
      return message.term;
    default:
      return assertNever(message);
  }
}
