import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Backoff } from "../../base/timing/backoff.ts";
import { abortable, sleep } from "../../base/timing/sleep.ts";
import { declareOptions } from "../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import { type Bytes, CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import { RELEASE_TIMEOUT_MS } from "../../client/api/kv/release.ts";
import { restacked } from "../../client/api/traced.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { WaitBounds } from "../internal/waiting.ts";
import type { SharedLease } from "../ownership/shared-lease.ts";
import type { SharedLeasePool } from "../ownership/shared-lease-pool.ts";
import { type RecipePorts, runningOn, scopeOf } from "../recipe-ports.ts";

const checkReady = declareOptions<CallOptions>("ready", CALL_CHECKS);
const checkUpdate = declareOptions<CallOptions>("update", CALL_CHECKS);

/** The state of a registration. `lost` is temporary: the instance registers itself again. */
export type RegistrationState = "registering" | "registered" | "lost" | "replaced" | "closed";

export interface RegistrationSetup {
  readonly ports: RecipePorts;
  readonly ownerships: SharedLeasePool;
  readonly what: string;
  readonly key: string;
  readonly value: Bytes;
  readonly encode: (value: unknown) => Bytes;
}

/**
 * A service instance that stays registered while its process is alive. If its lease is lost, it
 * registers itself again. If another instance registers with the same ID, such as the same process
 * after a restart, this one yields: `state` becomes `replaced` and `ended` aborts.
 *
 * @example
 * await using me = await register(client, "api", "api-2", { url: "http://10.0.0.8:8080" });
 * me.ended.addEventListener("abort", () => process.exit(1));
 */
export class Registration<T> implements AsyncDisposable {
  readonly #setup: RegistrationSetup;
  readonly #ended = new AbortController();
  /** Every lease that this registration has attached its key to. */
  readonly #leases = new Set<number>();
  readonly #waits = new Set<{ readonly version: number; readonly resolve: () => void }>();
  readonly #done: Promise<void>;
  #state: RegistrationState = "registering";
  #value: Bytes;
  /** Version numbers of the latest value and of the value last written to the store. */
  #version = 1;
  #announced = 0;
  #renew = new AbortController();

  /** Use `register` instead of calling the constructor. */
  constructor(setup: RegistrationSetup) {
    this.#setup = setup;
    this.#value = setup.value;
    const { client } = setup.ports;
    const forgetStop = scopeOf(client)?.onStop((reason) => this.#end("closed", reason));
    this.#done = runningOn(client, () => this.#run()).finally(forgetStop);
  }

  /** The current state. */
  get state(): RegistrationState {
    return this.#state;
  }

  /** Aborts when the registration ends: with `LOCK_LOST` if replaced, or `CLOSED` if closed. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Resolves once registered. Rejects if `ended` or `signal` aborts, or after `timeoutMs`. */
  async ready(options: CallOptions = {}): Promise<void> {
    checkReady(options);
    await this.#wait(1, options);
  }

  /**
   * Replaces the value and resolves when it is durable. If `signal` or `timeoutMs` ends the wait,
   * the new value is still written later.
   */
  async update(value: T, options: CallOptions = {}): Promise<void> {
    checkUpdate(options);
    this.#ended.signal.throwIfAborted();
    this.#value = this.#setup.encode(value);
    this.#version += 1;
    const version = this.#version;
    this.#renew.abort();
    try {
      await this.#wait(version, options);
    } catch (error) {
      if (!isEngineError(error) || error === options.signal?.reason) throw error;
      // The value may have been written, or may still be.
      throw new EngineError(error.code, error.message, { cause: error, outcome: "unknown" });
    }
  }

  /**
   * Deregisters the instance. Resolves when its key is deleted, or is certain to expire with its
   * lease. Safe to call more than once.
   */
  async close(...extra: []): Promise<void> {
    checkNoOptions("close", extra);
    if (!this.#ended.signal.aborted) {
      this.#end("closed", new EngineError("CLOSED", `${this.#setup.what} was deregistered`));
    }
    await this.#done;
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    const { ports, ownerships } = this.#setup;
    const { signal } = this.#ended;
    const backoff = retryBackoff(ports.clock);
    while (!signal.aborted) {
      try {
        const ownership = await ownerships.enter(signal);
        await this.#hold(ownership, backoff).finally(() => this.#leave(ownership));
      } catch (error) {
        if (!signal.aborted && !isPassing(error)) this.#end("closed", error);
      }
      if (signal.aborted) return;
      this.#state = this.#announced > 0 ? "lost" : "registering";
      await sleep(ports.clock, backoff.nextMs(), { signal, ref: false }).catch(() => undefined);
    }
  }

  /**
   * Writes the key under one lease, and rewrites it whenever it is deleted or the value changes.
   */
  async #hold(ownership: SharedLease, backoff: Backoff): Promise<void> {
    const over = new AbortController();
    const forget = ownership.onLost(() => over.abort(ownership.lease.lost.reason));
    const signal = AbortSignal.any([over.signal, this.#ended.signal]);
    try {
      while (!signal.aborted) {
        this.#renew = new AbortController();
        const revision = await this.#announce(ownership, signal);
        if (revision === undefined) return;
        const asked = AbortSignal.any([signal, this.#renew.signal]);
        if ((await this.#guard(revision, asked)) === "changed") backoff.reset();
        // Back off, because whatever broke this watch may break the next one too.
        else
          await sleep(this.#setup.ports.clock, backoff.nextMs(), {
            signal: asked,
            ref: false,
          }).catch(() => undefined);
      }
    } catch (error) {
      if (isEngineError(error, "LEASE_NOT_FOUND")) ownership.end(error);
      else if (!over.signal.aborted) throw error;
    } finally {
      forget();
    }
  }

  /**
   * Resolves to a revision at which the key has the latest value, or to `undefined` if another
   * instance has replaced this one.
   */
  async #announce(ownership: SharedLease, signal: AbortSignal): Promise<number | undefined> {
    const { ports, key } = this.#setup;
    const { client } = ports;
    const lease = ownership.lease.id;
    for (;;) {
      const version = this.#version;
      const read = await client.range(key, { consistency: "linearizable", signal });
      const [found] = read.entries;
      if (found !== undefined && this.#announced > 0 && this.#isReplacement(found))
        return undefined;
      // The key is up to date; only the watch was lost.
      if (found?.lease === lease && this.#announced === version) return read.revision;
      this.#leases.add(lease);
      const { succeeded, revision } = await client
        .txn()
        .if({ key, modRevision: found?.modRevision ?? 0 })
        .then({ kind: "put", key, value: this.#value, lease })
        .commit({ signal });
      if (!succeeded) continue;
      this.#announced = version;
      this.#state = "registered";
      for (const wait of this.#waits) if (wait.version <= version) wait.resolve();
      if (version === this.#version) return revision;
    }
  }

  /** Returns `changed` once the key is deleted or replaced, or there is a new value to write. */
  async #guard(revision: number, signal: AbortSignal): Promise<"changed" | "broken"> {
    const { ports, key } = this.#setup;
    try {
      const options = { fromRevision: revision + 1, signal };
      for await (const { events } of ports.client.watch(key, options)) {
        for (const event of events) {
          if (event.kind === "delete" || this.#isReplacement(event.record)) return "changed";
        }
      }
    } catch (error) {
      if (signal.aborted) return "changed";
      // After a transient error or compaction, the caller reads the key again.
      if (!isPassing(error) && !isEngineError(error, "COMPACTED")) throw error;
    }
    return "broken";
  }

  #isReplacement({ lease }: KeyRecord): boolean {
    if (this.#leases.has(lease)) return false;
    const { what } = this.#setup;
    const message = `${what} was replaced by another instance that registered with the same id`;
    this.#end("replaced", new EngineError("LOCK_LOST", message));
    return true;
  }

  /** The lease is shared, so delete this registration's key explicitly. */
  async #leave(ownership: SharedLease): Promise<void> {
    const { ports, key } = this.#setup;
    if (this.#ended.signal.aborted && !ownership.lease.lost.aborted) {
      const lease = ownership.lease.id;
      const removal = ports.client.txn().if({ key, lease }).then({ kind: "delete", keys: key });
      const bounds = { timeoutMs: RELEASE_TIMEOUT_MS };
      await removal.commit(bounds).catch(() => ownership.retire());
    }
    ownership.leave();
  }

  #end(state: "replaced" | "closed", reason: unknown): void {
    if (this.#ended.signal.aborted) return;
    this.#state = state;
    this.#ended.abort(reason);
  }

  async #wait(version: number, options: CallOptions): Promise<void> {
    const { ports, what } = this.#setup;
    if (this.#announced >= version) return;
    const bounds = new WaitBounds(ports.clock, options, `${what} was not registered`);
    let wait: { readonly version: number; readonly resolve: () => void } | undefined;
    const announced = new Promise<void>((resolve) => {
      wait = { version, resolve };
      this.#waits.add(wait);
    });
    try {
      await abortable(announced, AbortSignal.any([bounds.signal, this.#ended.signal]));
    } catch (error) {
      throw error === this.#ended.signal.reason ? restacked(error) : bounds.trace(error);
    } finally {
      if (wait !== undefined) this.#waits.delete(wait);
      bounds.release();
    }
  }
}
