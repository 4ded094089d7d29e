import {
  checkNoOptions,
  hasOptions,
  rejectOptions,
} from "../../client/api/arguments/no-options.ts";
import type { Bytes, CallOptions, PutResult } from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import type { Held } from "../lock/held.ts";
import type { HeldTxn } from "../lock/held-txn.ts";
import type { Hold } from "../lock/hold.ts";

/** Leadership of an election. Its `token` is higher than any previous leader's. */
export interface Leadership extends Held, AsyncDisposable {
  /**
   * Changes the value that `observe` reports for this leader. Resolves when the change is durable.
   * Rejects with `LOCK_LOST`, and changes nothing, if this process is no longer the leader.
   */
  proclaim(value: Bytes, options?: CallOptions): Promise<void>;
  /**
   * Gives up leadership and resolves when the next candidate can lead. If the response is lost,
   * retries until the underlying lease expires. Never rejects.
   */
  resign(): Promise<void>;
}

/** Exposes a `Hold` on an election's queue as a `Leadership`. */
export class HeldLeadership implements Leadership {
  readonly #hold: Hold;

  constructor(hold: Hold) {
    this.#hold = hold;
  }

  get name(): string {
    return this.#hold.name;
  }

  get token(): number {
    return this.#hold.token;
  }

  get signal(): AbortSignal {
    return this.#hold.signal;
  }

  get isHeld(): boolean {
    return this.#hold.isHeld;
  }

  /** Whether the holder resigned, as opposed to losing leadership. */
  get isResigned(): boolean {
    return this.#hold.isReleased;
  }

  assertHeld(...extra: []): void {
    checkNoOptions("assertHeld", extra);
    this.#hold.assertHeld();
  }

  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    return this.#hold.put(key, value, options);
  }

  delete(key: Bytes, options?: CallOptions): Promise<boolean> {
    return this.#hold.delete(key, options);
  }

  txn(...extra: []): HeldTxn {
    checkNoOptions("txn", extra);
    return this.#hold.txn();
  }

  proclaim(value: Bytes, options?: CallOptions): Promise<void> {
    return this.#hold.setValue(value, options);
  }

  resign(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("resign", extra);
    return this.#hold.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.resign();
  }
}
