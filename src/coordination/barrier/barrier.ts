import { EngineError, isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { isNumber } from "../../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { WaitBounds } from "../internal/waiting.ts";
import type { SharedLease } from "../ownership/shared-lease.ts";
import { leasePoolOf } from "../ownership/shared-lease-pool.ts";
import { waits, withClient } from "../promised/with-client.ts";
import { constructorChecks } from "../recipe-checks.ts";
import { recipePrefix } from "../recipe-keys.ts";
import { scopeOf } from "../recipe-ports.ts";
import { followParties } from "./parties.ts";

/** Options for `Barrier.wait`. */
export interface BarrierWaitOptions extends CallOptions {
  /**
   * How long a dead process still counts as waiting, in milliseconds (1,000 to 86,400,000).
   * @defaultValue 10000
   */
  readonly ttlMs?: number;
}

const checkBarrier = declareCall("barrier", constructorChecks);
const checkWait = declareOptions<BarrierWaitOptions>("wait", { ...CALL_CHECKS, ttlMs: isNumber });

/** Kept low because every party watches every other party. */
const partiesMax = 100;

/**
 * Returns the barrier `name`, which opens as soon as `parties` processes (1 to 100) are waiting on
 * it at the same time. It then stays open, and later callers pass immediately, until `reset` closes
 * it.
 *
 * @example
 * const start = barrier(client, "load-test", 3);
 * await start.wait({ timeoutMs: 60_000 });
 * @throws EngineError `INVALID_REQUEST` if the name or the number of parties is invalid
 */
export function barrier(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  parties: number,
  ...extra: []
): Barrier {
  checkNoOptions("barrier", extra);
  return withClient(client, (given) => new Barrier(given, name, parties), {
    wait: waits({ bounds: 0 }),
    reset: waits({ bounds: 0 }),
  });
}

/** Makes processes wait for each other. */
export class Barrier {
  readonly name: string;
  readonly parties: number;
  readonly #client: CoordinationClient;
  readonly #prefix: string;

  /** Use `barrier` instead of calling the constructor. */
  constructor(client: CoordinationClient, name: string, parties: number) {
    checkBarrier({ client, name });
    this.#prefix = recipePrefix("barrier", name);
    if (!Number.isInteger(parties) || parties < 1 || parties > partiesMax) {
      const message = `a barrier needs 1 to ${partiesMax} parties, got ${parties}`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    this.#client = client;
    this.name = name;
    this.parties = parties;
  }

  /**
   * Waits until the barrier opens, which releases all waiters. Each call counts as one party, even
   * from the same process. A call that is canceled by `signal` or `timeoutMs` stops counting,
   * unless the barrier has already opened.
   *
   * @throws EngineError `WAIT_TIMEOUT`, or `INVALID_REQUEST` if other waiters expect a different
   *   number of parties
   */
  async wait(options: BarrierWaitOptions = {}): Promise<void> {
    checkWait(options);
    const clock = AbstractKvClient.clockOf(this.#client);
    const ownerships = leasePoolOf(this.#client, options.ttlMs);
    const bounds = new WaitBounds(
      clock,
      options,
      `${this.#what} did not open`,
      scopeOf(this.#client),
    );
    const backoff = retryBackoff(clock);
    try {
      for (;;) {
        try {
          const ownership = await ownerships.enter(bounds.signal);
          const outcome = await this.#join(ownership, bounds.signal).finally(() => {
            ownership.leave();
          });
          if (outcome === "open") return;
        } catch (error) {
          bounds.signal.throwIfAborted();
          if (!isPassing(error)) throw error;
        }
        await sleep(clock, backoff.nextMs(), { signal: bounds.signal });
      }
    } catch (error) {
      throw bounds.trace(error);
    } finally {
      bounds.release();
    }
  }

  /** Closes the barrier, so that later callers wait again. */
  async reset(options?: CallOptions): Promise<void> {
    await this.#client.delete(this.#openKey, options);
  }

  get #what(): string {
    return `barrier ${JSON.stringify(this.name)}`;
  }

  get #openKey(): string {
    return `${this.#prefix}open`;
  }

  /**
   * Joins the waiters. Returns `gone` if the lease or key was lost and the caller must join again.
   */
  async #join(ownership: SharedLease, signal: AbortSignal): Promise<"open" | "gone"> {
    const client = this.#client;
    const key = `${this.#prefix}waiting/${ownership.newId()}`;
    const lease = ownership.lease.id;
    const over = new AbortController();
    const forget = ownership.onLost(() => over.abort(ownership.lease.lost.reason));
    const asked = AbortSignal.any([signal, over.signal]);
    let isSure = true;
    let outcome: "open" | "gone" | undefined;
    try {
      isSure = false;
      const { succeeded } = await client
        .txn()
        .if({ key: this.#openKey, exists: false })
        .then({ kind: "put", key, value: String(this.parties), lease })
        .commit({ signal: asked });
      isSure = true;
      if (!succeeded) {
        outcome = "open";
        return outcome;
      }
      outcome = await followParties({
        client,
        prefix: this.#prefix,
        openKey: this.#openKey,
        own: key,
        what: this.#what,
        parties: this.parties,
        signal: asked,
      });
      return outcome;
    } catch (error) {
      if (isEngineError(error, "LEASE_NOT_FOUND")) ownership.end(error);
      if (ownership.lease.lost.aborted && !signal.aborted) return "gone";
      throw error;
    } finally {
      forget();
      // A caller that stopped waiting must not be counted. If its key cannot be deleted, it expires
      // with the lease.
      if (!isSure) ownership.retire();
      else if (outcome !== "gone") void this.#leave(key, ownership);
    }
  }

  async #leave(key: string, ownership: SharedLease): Promise<void> {
    ownership.enter(this.#client);
    await this.#client.delete(key).catch(() => ownership.retire());
    ownership.leave();
  }
}
