import { type FieldChecks, isNumber } from "../../client/api/arguments/checks.ts";
import { type Bytes, CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { underLock } from "../internal/scopes.ts";
import { settlesWithin, WaitBounds } from "../internal/waiting.ts";
import { leasePoolOf } from "../ownership/shared-lease-pool.ts";
import { QueueEntry } from "../queue/queue-entry.ts";
import type { QueueKeys } from "../queue/queue-keys.ts";
import { scopeOf } from "../recipe-ports.ts";
import { Hold } from "./hold.ts";

/** How long a canceled waiter waits for its queue entry to be removed. */
const leaveMsMax = 1_000;

/** Options for acquiring a lock, permit or leadership. */
export interface AcquireOptions extends CallOptions {
  /** Cancels the wait. After acquisition, it aborts the holder's signal but releases nothing. */
  readonly signal?: AbortSignal;
  /**
   * How many milliseconds to wait before failing with `WAIT_TIMEOUT`. The call may take up to a
   * second longer while it leaves the queue.
   * @defaultValue no limit
   */
  readonly timeoutMs?: number;
  /**
   * How long after the holder dies the next process takes over, in milliseconds (1,000 to
   * 86,400,000). A holder that is frozen or disconnected for 90% of this time loses its hold. All
   * of a client's holds with the same `ttlMs` are renewed by a single request, sent three times per
   * TTL.
   * @defaultValue 10000
   */
  readonly ttlMs?: number;
}

export const ACQUIRE_CHECKS: FieldChecks<AcquireOptions> = { ...CALL_CHECKS, ttlMs: isNumber };

export interface Acquisition {
  readonly client: CoordinationClient;
  readonly name: string;
  readonly keys: QueueKeys;
  readonly value: Bytes;
  readonly mode: "wait" | "try";
  readonly options: AcquireOptions;
}

/**
 * Joins a queue and waits to reach the front. In `try` mode, returns `undefined` instead of
 * waiting. A waiter that loses its entry joins again. Leaves no entry behind on failure.
 */
export function acquire(acquisition: Acquisition & { readonly mode: "wait" }): Promise<Hold>;
export function acquire(acquisition: Acquisition): Promise<Hold | undefined>;
export async function acquire(acquisition: Acquisition): Promise<Hold | undefined> {
  const { client, name, keys, value, mode, options } = acquisition;
  const clock = AbstractKvClient.clockOf(client);
  const ownerships = leasePoolOf(client, options.ttlMs);
  const what = (): string => `${keys.what} could not be acquired`;
  // Calls keep the process alive, and so does an entry while it waits for its turn.
  const bounds = new WaitBounds(clock, options, what, scopeOf(client), false);
  const { cancellation } = bounds;
  let place: QueueEntry | undefined;
  try {
    for (;;) {
      const ownership = ownerships.enterNow(cancellation) ?? (await ownerships.enter(cancellation));
      place = new QueueEntry({ client, clock, keys, ownership, value, mode });
      const turn = await place.take(cancellation);
      const { signal } = options;
      if (turn === "held") return new Hold({ client, name, keys, place, signal });
      const left = place.leave();
      place = undefined;
      if (turn === "lost") continue;
      await left;
      return undefined;
    }
  } catch (error) {
    // Wait briefly for the entry's removal, since the process may be about to exit. It usually
    // takes one round trip.
    if (place !== undefined) await settlesWithin(clock, place.leave(), leaveMsMax);
    throw bounds.trace(error);
  } finally {
    bounds.release();
  }
}

/**
 * Waits for a hold, runs `work` and releases the hold. The result is returned only if the hold was
 * never lost.
 */
export async function whileHeld<T>(
  acquisition: Acquisition & { readonly mode: "wait" },
  work: (hold: Hold) => Promise<T> | T,
): Promise<T> {
  const scope = scopeOf(acquisition.client);
  scope?.enter();
  try {
    const hold = await acquire(acquisition);
    let result: T;
    try {
      result = await underLock(work, hold);
      if (!hold.isReleased) hold.assertHeld();
    } finally {
      await hold.release();
    }
    hold.assertUnbroken();
    return result;
  } finally {
    scope?.leave();
  }
}
