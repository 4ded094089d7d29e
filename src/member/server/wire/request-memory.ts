import { EngineError } from "../../../base/errors.ts";

/** A call whose request occupies memory. */
export interface HeldRequest {
  /** Ends the call. If it has not started yet, it fails with `refusal`. */
  evict(refusal: EngineError): void;
}

/**
 * Limits the memory used by requests that are being received or served, across all of a node's
 * connections. At the limit, it finds the connection that uses the most memory and evicts that
 * connection's newest calls, so that its older calls can finish and other connections are
 * unaffected.
 *
 * A leader's entry may exceed this node's limits, and must arrive all the same. One such message
 * at a time is exempt. A newer one evicts it, as a former leader may have stopped in mid-message.
 *
 * Flow control cannot enforce this limit: a connection whose window is full of partial messages
 * would never complete one.
 */
export class RequestMemory {
  readonly #bytesMax: number;
  readonly #onEvicted: () => void;
  readonly #accounts = new Set<RequestAccount>();
  #bytes = 0;
  #oversized: { readonly call: HeldRequest; readonly bytes: number } | undefined;

  constructor(bytesMax: number, onEvicted: () => void) {
    this.#bytesMax = bytesMax;
    this.#onEvicted = onEvicted;
  }

  get bytes(): number {
    return this.#bytes + (this.#oversized?.bytes ?? 0);
  }

  /** Creates the account for one connection. It does not need to be closed. */
  account(): RequestAccount {
    return new RequestAccount(
      (account, change) => this.#changed(account, change),
      (call, bytes) => this.#setOversized(call, bytes),
    );
  }

  #setOversized(call: HeldRequest, bytes: number): void {
    const before = this.#oversized;
    if (bytes === 0 && before?.call !== call) return;
    this.#oversized = bytes === 0 ? undefined : { call, bytes };
    if (before === undefined || before.call === call) return;
    this.#onEvicted();
    const message = "another member is sending an entry that exceeds requestBytesMax";
    before.call.evict(new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 }));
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
      `unfinished requests use more than ${this.#bytesMax} bytes on this node; send fewer ` +
      "large requests concurrently";
    this.#onEvicted();
    largest.evictNewest(new EngineError("RATE_LIMITED", message, { retryAfterMs: 100 }));
  }
}

/** Tracks the request memory held by one connection's calls. */
export class RequestAccount {
  readonly #held = new Map<HeldRequest, number>();
  readonly #onChange: (account: RequestAccount, change: number) => void;
  readonly #onOversized: (call: HeldRequest, bytes: number) => void;
  #bytes = 0;

  constructor(
    onChange: (account: RequestAccount, change: number) => void,
    onOversized: (call: HeldRequest, bytes: number) => void,
  ) {
    this.#onChange = onChange;
    this.#onOversized = onOversized;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Sets the bytes that `call` holds; 0 releases it. May evict any call, including this one. */
  set(call: HeldRequest, bytes: number): void {
    this.#onOversized(call, 0);
    this.#count(call, bytes);
  }

  /** Like `set`, for a call that is receiving a member's message beyond `requestBytesMax`. */
  setOversized(call: HeldRequest, bytes: number): void {
    this.#count(call, 0);
    this.#onOversized(call, bytes);
  }

  #count(call: HeldRequest, bytes: number): void {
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
