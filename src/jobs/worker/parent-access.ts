import { EngineError, isEngineError } from "../../base/errors.ts";
import type { QueueStore } from "../store/queue-store.ts";

/** After this many queues, a worker forgets them and checks each again. */
const queuesMax = 1_000;

/**
 * The end of a child writes to its parent's queue. Without permission for that, the handler would run
 * again and again, so a worker checks each such queue before it runs the first child.
 */
export class ParentAccess {
  readonly #store: QueueStore;
  readonly #onError: (error: unknown) => void;
  readonly #granted = new Set<string>();
  readonly #checks = new Map<string, Promise<EngineError | undefined>>();

  constructor(store: QueueStore, onError: (error: unknown) => void) {
    this.#store = store;
    this.#onError = onError;
  }

  needsCheck(queue: string): boolean {
    return queue !== this.#store.name && !this.#granted.has(queue);
  }

  /** Resolves to an error only if the store has denied access. Never rejects. */
  denial(queue: string): Promise<EngineError | undefined> {
    const check =
      this.#checks.get(queue) ?? this.#ask(queue).finally(() => this.#checks.delete(queue));
    this.#checks.set(queue, check);
    return check;
  }

  async #ask(queue: string): Promise<EngineError | undefined> {
    const key = `${this.#store.sibling(queue).keys.prefix}probe`;
    try {
      // The store checks the permissions of a branch even if it does not take it.
      const txn = this.#store.client.txn().if({ key, exists: true });
      await txn.then({ kind: "delete", keys: key }).commit();
    } catch (cause) {
      if (!isEngineError(cause, "PERMISSION_DENIED")) return void this.#onError(cause);
      const message =
        `a job has its parent in queue ${JSON.stringify(queue)}; ` +
        "grant this user readwrite for that queue too, and start the worker again";
      return new EngineError("PERMISSION_DENIED", message, { cause });
    }
    if (this.#granted.size >= queuesMax) this.#granted.clear();
    this.#granted.add(queue);
    return undefined;
  }
}
