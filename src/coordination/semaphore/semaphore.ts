import { isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { heldByCaller } from "../internal/task.ts";
import { ACQUIRE_CHECKS, type AcquireOptions, acquire, whileHeld } from "../lock/acquire.ts";
import type { Lock } from "../lock/held.ts";
import { waits, withClient } from "../promised/with-client.ts";
import { QueueKeys } from "../queue/queue-keys.ts";
import { recipeChecks } from "../recipe-checks.ts";

const options = isOptions<AcquireOptions>(ACQUIRE_CHECKS);
const checkSemaphore = declareCall("semaphore", recipeChecks);
const checkWithPermit = declareCall("withPermit", { work: isFunction, options });
const checkTryAcquire = declareCall("tryAcquire", { options });

/**
 * A semaphore permit held by this process, with the API of a `Lock`. Several processes hold permits
 * at once, so a higher `token` means a later holder, not the sole holder.
 */
export type Permit = Lock;

/** Limits how many processes work at the same time. */
export interface Semaphore {
  readonly name: string;
  readonly limit: number;
  /** Runs `work` while holding a permit. Behaves like `withLock` in every other respect. */
  withPermit<T>(work: (permit: Permit) => Promise<T> | T, options?: AcquireOptions): Promise<T>;
  /** Returns a permit, or `undefined` if none is free. Otherwise behaves like `tryLock`. */
  tryAcquire(options?: AcquireOptions): Promise<Permit | undefined>;
}

/**
 * Returns the semaphore `name`, which allows at most `limit` permits to be held at once. Waiters
 * are served in order. Use the same limit everywhere: acquiring a permit rejects with
 * `INVALID_REQUEST` while any holder or waiter uses a different limit. Creating a semaphore sends
 * no requests.
 *
 * @example
 * const imports = semaphore(client, "imports", 3);
 * await imports.withPermit(async ({ signal }) => importNext({ signal }));
 * @throws EngineError `INVALID_REQUEST` if the name or limit is invalid
 */
export function semaphore(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  limit: number,
  ...extra: []
): Semaphore {
  checkNoOptions("semaphore", extra);
  checkSemaphore({ client, name });
  return withClient(client, (given) => newSemaphore(given, name, limit), {
    withPermit: waits({ bounds: 1 }),
    tryAcquire: waits({ bounds: 0 }),
  });
}

function newSemaphore(client: CoordinationClient, name: string, limit: number): Semaphore {
  const keys = new QueueKeys("semaphore", name, limit);
  return {
    name,
    limit,
    async withPermit(work, options = {}) {
      checkWithPermit({ work, options });
      return await whileHeld({ client, name, keys, value: "", mode: "wait", options }, work);
    },
    async tryAcquire(options = {}) {
      checkTryAcquire({ options });
      return heldByCaller(await acquire({ client, name, keys, value: "", mode: "try", options }));
    },
  };
}
