import type { LogIndex, NodeId, RequestId } from "../../../src/base/ids.ts";
import type { Reply } from "../../../src/raft/effects.ts";

interface OpenRequest {
  readonly owner: NodeId;
  /** The incarnation of the owner's process. A crash discards that incarnation's requests. */
  readonly run: number;
  /** The cluster's commit index when the request began, which a read must observe. */
  readonly floor: LogIndex;
}

/** Checks that every request gets exactly one reply and that no read misses a committed entry. */
export class RequestTracker {
  readonly #open = new Map<RequestId, OpenRequest>();
  #count = 0;

  add(owner: NodeId, run: number, floor: LogIndex): RequestId {
    const requestId = ++this.#count as RequestId;
    this.#open.set(requestId, { owner, run, floor });
    return requestId;
  }

  /**
   * @throws Error for a duplicate reply, a reply from the wrong node, or a read that may miss a
   *   write
   */
  answered(owner: NodeId, reply: Reply, committedIndex: LogIndex): void {
    const request = this.#open.get(reply.requestId);
    if (request?.owner !== owner) {
      throw new Error(
        `request ${reply.requestId} got a second reply, or a reply from the wrong node`,
      );
    }
    this.#open.delete(reply.requestId);
    if (reply.kind !== "readIndex") return;
    if (reply.index < request.floor) {
      throw new Error(
        `I10: a read is served at index ${reply.index}, but ${request.floor} was committed when it began`,
      );
    }
    if (reply.index > committedIndex) {
      throw new Error(`I10: a read waits for ${reply.index}, which is not committed`);
    }
  }

  /** Counts requests without a reply whose process has not restarted since. */
  unanswered(runOf: (owner: NodeId) => number): number {
    return [...this.#open.values()].filter((request) => runOf(request.owner) === request.run)
      .length;
  }
}
