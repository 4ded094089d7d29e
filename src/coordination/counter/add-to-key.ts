import type { CoordinationClient } from "../coordination-client.ts";
import { addBySwap } from "./add-by-swap.ts";
import { addInStore } from "./add-in-store.ts";
import type { CounterKey } from "./additions.ts";

/**
 * Adds `by` to the counter at any key, and resolves to its new value. `ttlMs` applies only if that
 * creates the key. Unlike a `Counter`, this opens no session, so it suits many short-lived counters.
 * Over `connect`, a lost response therefore fails with an unknown outcome.
 */
export function addToKey(
  client: CoordinationClient,
  key: CounterKey,
  by: number,
  ttlMs: number,
): Promise<number> {
  return new Promise((resolve, reject) => {
    const batch = [{ by, ttlMs, expiresAtMs: undefined, resolve, reject }];
    const add = async (): Promise<void> => {
      if (await addInStore(client, key, batch)) return;
      await addBySwap(client, key, batch);
    };
    add().catch(reject);
  });
}
