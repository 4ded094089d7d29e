import { isEngineError } from "../../../base/errors.ts";
import type { NodeId, Term } from "../../../base/ids.ts";
import { formatLeaderTrailer, LEADER_TRAILER } from "../../../client/protocol/wire-errors.ts";
import type { CallStatus } from "../../../wire/rpc/call-status.ts";
import { type ServeStream, StatusError } from "../../node/streams/served-call.ts";
import { memberStream } from "./member-stream.ts";
import type { PeerTransport } from "./peer-transport.ts";
import { SnapshotLearner } from "./snapshot-learner.ts";
import { type SendingOptions, SnapshotSender } from "./snapshot-sender.ts";
import type { SnapshotSource } from "./snapshot-source.ts";

export interface StreamSnapshotOptions extends SendingOptions {
  /** Maximum learners served concurrently. */
  readonly callsMax: number;
  /**
   * How long a learner may stay silent before it is dropped, since its call holds a snapshot open.
   */
  readonly silenceMs: number;
}

export const STREAM_SNAPSHOT_DEFAULTS: StreamSnapshotOptions = Object.freeze({
  chunkBytes: 256 * 1024,
  windowChunks: 16,
  bytesPerSecondMax: Number.POSITIVE_INFINITY,
  callsMax: 4,
  silenceMs: 30_000,
});

/**
 * Serves the StreamSnapshot RPC, which sends the leader's latest snapshot to a learner. The learner
 * controls the flow with acks and ends the call with a final ack.
 */
export function streamSnapshot(
  transport: PeerTransport,
  source: SnapshotSource,
  options: StreamSnapshotOptions,
): ServeStream {
  const { admission } = transport;
  const { nodeId } = admission.identity;
  let open = 0;
  const refusal = (status: CallStatus, details: string): StatusError => {
    const leader = source.leaderHint();
    const headers = leader && { [LEADER_TRAILER]: formatLeaderTrailer(leader) };
    return new StatusError(status, details, headers);
  };
  return memberStream(admission, (call) => {
    const term = source.leadingTerm();
    if (term === undefined) {
      const details = `node ${nodeId} is not the leader, and only the leader sends snapshots`;
      throw refusal("FAILED_PRECONDITION", details);
    }
    if (open >= options.callsMax) {
      const details = `already sending snapshots to ${open} learners; try again later`;
      throw refusal("RESOURCE_EXHAUSTED", details);
    }
    open++;
    call.greet(admission.ownHeaders());
    call.compress?.();
    const learner = new SnapshotLearner(call, options.silenceMs);
    serve(learner, { term, leaderId: nodeId }, source, options)
      .then(
        () => call.end(),
        (error: unknown) => {
          if (error instanceof RangeError) call.end(refusal("INVALID_ARGUMENT", error.message));
          else if (isEngineError(error)) call.end(error);
          else call.end(refusal("ABORTED", String(error)));
        },
      )
      .finally(() => {
        open--;
      });
    return learner;
  });
}

async function serve(
  learner: SnapshotLearner,
  leader: { readonly term: Term; readonly leaderId: NodeId },
  source: SnapshotSource,
  options: StreamSnapshotOptions,
): Promise<void> {
  const file = await source.openSnapshot();
  const sending = new SnapshotSender(file, leader, options, (bytes) => learner.send(bytes));
  try {
    await Promise.race([learner.drive(sending), sending.failed]);
  } finally {
    learner.stop();
    await sending.stop();
    await file.close();
  }
}
