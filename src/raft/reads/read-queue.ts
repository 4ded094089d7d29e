import type { LogIndex, NodeId, RequestId } from "../../base/ids.ts";
import type { ReadIndexId } from "../message.ts";

/** The source of a read-index request: the local driver or another member. */
export type ReadOrigin =
  | { readonly kind: "local"; readonly requestId: RequestId }
  | { readonly kind: "peer"; readonly from: NodeId; readonly id: ReadIndexId };

/** A read waiting for a majority to confirm that this node is still the leader (thesis §6.4). */
export interface PendingRead {
  readonly origin: ReadOrigin;
  /** The commit index when the read was accepted. The read must observe at least this index. */
  readonly index: LogIndex;
  /** The round that confirms the read. It starts after the read arrives. */
  readonly round: number;
}

/**
 * The leader's pending reads, in arrival order. Reads that arrive before the term's noop commits
 * are parked. The others wait for a round that starts after they arrive. The caller limits the
 * queue using `size`.
 */
export class ReadQueue {
  #parked: ReadOrigin[] = [];
  #pending: PendingRead[] = [];

  get size(): number {
    return this.#parked.length + this.#pending.length;
  }

  /** The latest round that any read is waiting for, or 0 if none is waiting. */
  get newestRound(): number {
    return this.#pending.at(-1)?.round ?? 0;
  }

  park(origin: ReadOrigin): void {
    this.#parked.push(origin);
  }

  takeParked(): readonly ReadOrigin[] {
    const parked = this.#parked;
    this.#parked = [];
    return parked;
  }

  add(read: PendingRead): void {
    this.#pending.push(read);
  }

  /** Removes and returns every read whose round is at most `round`. */
  takeConfirmed(round: number): readonly PendingRead[] {
    let count = 0;
    while (count < this.#pending.length && this.#pending[count]!.round <= round) count++;
    return count === 0 ? [] : this.#pending.splice(0, count);
  }

  /** Removes all reads and returns their origins. Called when leadership ends. */
  takeAll(): readonly ReadOrigin[] {
    const all = [...this.#pending.map((read) => read.origin), ...this.#parked];
    this.#parked = [];
    this.#pending = [];
    return all;
  }
}
