import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { AddressPin } from "../../../client/api/kv/kv-port.ts";
import { isStoreFull, retriesAfter } from "../../../client/api/retry.ts";

interface Role {
  readonly leads: boolean;
  readonly serving: boolean;
}

/**
 * Takes the writes of one process to the leader, one attempt each (rule: write-order). All those in flight
 * go to the same node. Once one has failed, the following ones are refused, so that they cannot pass it.
 * The process then sends them again, beginning with one that goes alone.
 */
export class OrderedRoute {
  readonly #node: Role;
  /** Where the writes in flight went, or `undefined` for this node. */
  #pin: AddressPin | undefined;
  #inFlight = 0;
  #isBroken = false;

  constructor(node: Role) {
    this.#node = node;
  }

  /** Call for a write that goes alone, and so shows that the process knows of the failure. */
  reopen(): void {
    this.#isBroken = false;
  }

  async send<T>(here: () => Promise<T>, there: (pin: AddressPin) => Promise<T>): Promise<T> {
    if (this.#isBroken)
      throw new EngineError("LEADER_CHANGED", "an earlier write did not reach the leader");
    // A closed node tries the write, to report its own error.
    if (this.#inFlight === 0) this.#pin = this.#node.leads || !this.#node.serving ? undefined : {};
    this.#inFlight += 1;
    try {
      return await (this.#pin === undefined ? here() : there(this.#pin));
    } catch (error) {
      if (mayBeResent(error)) this.#isBroken = true;
      throw error;
    } finally {
      this.#inFlight -= 1;
    }
  }
}

function mayBeResent(error: unknown): boolean {
  return isEngineError(error) && retriesAfter(error.code) && !isStoreFull(error);
}
