import { EngineError, isEngineError } from "../../base/errors.ts";
import {
  checkNoOptions,
  hasOptions,
  rejectOptions,
} from "../../client/api/arguments/no-options.ts";
import type { Bytes, CallOptions, PutResult } from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import { checkPut } from "../../client/api/kv/encoding-client.ts";
import type { Txn, TxnResult } from "../../client/api/kv/txn.ts";
import { type TxnParts, txnParts } from "../../client/api/kv/txn-steps.ts";
import { restacked } from "../../client/api/traced.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { LazySignal } from "../internal/lazy-signal.ts";
import type { MonitoredHold } from "../ownership/hold-monitor.ts";
import type { QueueEntry } from "../queue/queue-entry.ts";
import type { QueueKeys } from "../queue/queue-keys.ts";
import { scopeOf } from "../recipe-ports.ts";
import type { Lock } from "./held.ts";
import { HeldTxn, type TxnGuard } from "./held-txn.ts";

export interface HoldSetup {
  readonly client: CoordinationClient;
  readonly name: string;
  readonly keys: QueueKeys;
  /** An entry that has reached the front of the queue. */
  readonly place: QueueEntry;
  /** The caller's signal, which also aborts the holder's signal. */
  readonly signal: AbortSignal | undefined;
}

/** An entry at the front of its queue. Implements locks, permits and leaderships. */
export class Hold implements Lock, TxnGuard {
  readonly name: string;
  readonly token: number;
  readonly #setup: HoldSetup;
  readonly #signal = new LazySignal();
  readonly #forget: () => void;
  /** Returns why the hold ended. After a normal release, the error is rarely needed. */
  #ended: (() => EngineError) | undefined;
  #released: Promise<void> | undefined;

  constructor(setup: HoldSetup) {
    const { client, name, place, signal } = setup;
    this.#setup = setup;
    this.name = name;
    this.token = place.token;
    const onAbort = (): void => this.#signal.abort(() => signal?.reason);
    if (signal?.aborted) onAbort();
    else signal?.addEventListener("abort", onAbort, { once: true });
    const { ownership } = place;
    const forgetLost = ownership.onLost(() => {
      const { reason } = ownership.lease.lost;
      this.#end(whyLeaseEnded(reason), reason);
    });
    const monitored: MonitoredHold = {
      key: place.key,
      onGone: () => this.#end(deletedByOther),
      onLasting: () => void place.recordSince(),
    };
    ownership.monitor.add(monitored);
    const forgetStop = scopeOf(client)?.onStop((reason) => this.#signal.abort(() => reason));
    const forget = (): void => {
      forgetStop?.();
      forgetLost();
      ownership.monitor.remove(monitored);
      signal?.removeEventListener("abort", onAbort);
    };
    this.#forget = forget;
  }

  get signal(): AbortSignal {
    return this.#signal.signal;
  }

  get isHeld(): boolean {
    return this.#ended === undefined && this.#setup.place.ownership.lease.isHeld;
  }

  /** Whether the holder has released this hold. */
  get isReleased(): boolean {
    return this.#released !== undefined;
  }

  assertHeld(...extra: []): void {
    checkNoOptions("assertHeld", extra);
    if (this.isHeld) return;
    // After a stall, the lease's timer may not have fired yet, so expire the lease here.
    this.#setup.place.ownership.expireIfDue();
    throw restacked(this.#ended?.());
  }

  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<PutResult> {
    checkPut(options);
    const { lease, ttlMs, expiresAt, keepLease, ...bounds } = options;
    if (typeof lease === "object") lease.assertHeld();
    const ends = {
      ...(lease === undefined ? {} : { lease: typeof lease === "object" ? lease.id : lease }),
      ...(ttlMs === undefined ? {} : { ttlMs }),
      ...(expiresAt === undefined ? {} : { expiresAt }),
      ...(keepLease === undefined ? {} : { keepLease }),
    };
    const step = { kind: "put", key, value, ...ends } as const;
    const { revision } = await this.txn().then(step).commit(bounds);
    return { revision };
  }

  async delete(key: Bytes, options?: CallOptions): Promise<boolean> {
    const { results } = await this.txn().then({ kind: "delete", keys: key }).commit(options);
    return results[0]?.kind === "delete" && results[0].deleted > 0;
  }

  txn(...extra: []): HeldTxn {
    checkNoOptions("txn", extra);
    return new HeldTxn(this);
  }

  begin(): Txn {
    return this.#setup.client.txn();
  }

  async commit(parts: TxnParts, options?: CallOptions): Promise<TxnResult> {
    this.assertHeld();
    const { key } = this.#setup.place;
    const { succeeded, results, revision } = await this.begin()
      .of(txnParts([{ key, createRevision: this.token }], [{ kind: "txn", ...parts }]))
      .commit(options);
    const [inner] = results;
    if (succeeded && inner?.kind === "txn") {
      return { succeeded: inner.succeeded, results: inner.results, revision };
    }
    const why = "is no longer held; the write was refused";
    throw this.#ended === undefined ? this.#end(why)() : this.#lost(why, undefined);
  }

  /** Updates the value that observers see for this holder. */
  async setValue(value: Bytes, options?: CallOptions): Promise<void> {
    const { key, ownership } = this.#setup.place;
    const lease = ownership.lease.id;
    await this.txn().then({ kind: "put", key, value, lease }).commit(options);
  }

  /** Aborts the signal and then leaves the queue. See `QueueEntry.leave`. */
  release(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("release", extra);
    if (this.#released === undefined) {
      this.#end("was released by its holder");
      this.#released = this.#setup.place.leave();
    }
    return this.#released;
  }

  /** Throws `LOCK_LOST` if the release found that the hold had been broken, but not yet noticed. */
  assertUnbroken(): void {
    if (this.#setup.place.wasDeleted) throw this.#lost(deletedByOther, undefined);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #end(why: string, cause?: unknown): () => EngineError {
    if (this.#ended !== undefined) return this.#ended;
    let error: EngineError | undefined;
    const ended = (): EngineError => {
      error ??= this.#lost(why, cause);
      return error;
    };
    this.#ended = ended;
    this.#forget();
    this.#signal.abort(this.#ended);
    return this.#ended;
  }

  #lost(why: string, cause: unknown): EngineError {
    const message = `${this.#setup.keys.what}, token ${this.token}, ${why}; another process may have it by now`;
    return new EngineError("LOCK_LOST", message, cause === undefined ? {} : { cause });
  }
}

const deletedByOther = "was released or deleted by someone else";

function whyLeaseEnded(reason: unknown): string {
  if (isEngineError(reason, "CLOSED")) return "ended with its client or engine";
  return "was not renewed in time, or its lease was revoked";
}
