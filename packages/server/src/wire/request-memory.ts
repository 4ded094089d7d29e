import { EngineError } from "@d-engine/core";

/** A call whose request occupies memory. */
export interface HeldRequest {
  /** Ends the call. One that has not started yet fails with `refusal`. */
  evict(refusal: EngineError): void;
}

/**
 * Bounds the memory of requests that are still arriving or being served, over all connections of a node.
 * At the limit, the connection that holds the most loses its newest calls, so others are not affected and
 * its older calls can finish.
 */
export class RequestMemory {
  readonly #bytesMax: number;
  readonly #onEvicted: () => void;
  readonly #accounts = new Set<RequestAccount>();
  #bytes = 0;

  constructor(bytesMax: number, onEvicted: () => void) {
    this.#bytesMax = bytesMax;
    this.#onEvicted = onEvicted;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The account of one connection. It needs no closing. */
  account(): RequestAccount {
    return new RequestAccount((account, change) => this.#changed(account, change));
  }

  #changed(account: RequestAccount, change: number): void {
    this.#bytes += change;
    if (account.bytes === 0) this.#accounts.delete(account);
    else this.#accounts.add(account);
    while (change > 0 && this.#bytes > this.#bytesMax) this.#evictOne();
  }

  #evictOne(): void {
    const largest = [...this.#accounts].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    const message =
      `unfinished requests take more than ${this.#bytesMax} bytes on this node; ` +
      "send fewer large requests at once";
    this.#onEvicted();
    largest.evictNewest(new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 }));
  }
}

/** The request bytes that the calls of one connection hold. */
export class RequestAccount {
  readonly #held = new Map<HeldRequest, number>();
  readonly #onChange: (account: RequestAccount, change: number) => void;
  #bytes = 0;

  constructor(onChange: (account: RequestAccount, change: number) => void) {
    this.#onChange = onChange;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Sets what `call` holds now; 0 releases it. May evict any call, including this one. */
  set(call: HeldRequest, bytes: number): void {
    const change = bytes - (this.#held.get(call) ?? 0);
    if (change === 0) return;
    if (bytes === 0) this.#held.delete(call);
    else this.#held.set(call, bytes);
    this.#bytes += change;
    this.#onChange(this, change);
  }

  evictNewest(refusal: EngineError): void {
    const newest = [...this.#held.keys()].at(-1)!;
    this.set(newest, 0);
    newest.evict(refusal);
  }
}
