import type { NodeId, RequestId } from "../../../../base/ids.ts";
import type { InputEvent } from "../../../../raft/effects.ts";

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** Pending leadership transfers. The core completes or times out each one. */
export class Transfers {
  readonly #waiting = new Map<RequestId, Waiting>();

  /** Asks the core to transfer leadership. `transferred` or `refused` settles the promise. */
  start(requestId: RequestId, target: NodeId, post: (event: InputEvent) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.set(requestId, { resolve, reject });
      post({ kind: "transfer", requestId, target });
    });
  }

  transferred(requestId: RequestId): void {
    this.#waiting.get(requestId)?.resolve();
    this.#waiting.delete(requestId);
  }

  /** Returns false if `requestId` is not a transfer. */
  refused(requestId: RequestId, error: Error): boolean {
    const waiting = this.#waiting.get(requestId);
    this.#waiting.delete(requestId);
    waiting?.reject(error);
    return waiting !== undefined;
  }

  failAll(error: Error): void {
    for (const { reject } of this.#waiting.values()) reject(error);
    this.#waiting.clear();
  }
}
