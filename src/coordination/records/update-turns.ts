import { isEngineError } from "../../base/errors.ts";
import { abortable } from "../../base/timing/sleep.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { WaitBounds, type WaitOptions } from "../internal/waiting.ts";
import { internalsOf, pausedMsOf, portsOf } from "../recipe-ports.ts";
import { TRANSACT_TIMEOUT_MS } from "../transact/transact.ts";

/** The end of the last update of each key. A key is listed only while it has updates. */
const turnsOf = new WeakMap<CoordinationClient, Map<string, Promise<void>>>();

/**
 * Runs this process's updates of one key in order, so that they do not conflict with each other.
 * The wait is bounded by `options`, or by the default timeout of `transact`.
 */
export async function inTurn<T>(
  client: CoordinationClient,
  key: string,
  options: WaitOptions,
  update: () => Promise<T>,
): Promise<T> {
  const owner = internalsOf(client).leaseOwner ?? client;
  const turns = turnsOf.get(owner) ?? new Map<string, Promise<void>>();
  turnsOf.set(owner, turns);
  const before = turns.get(key);
  const { promise: own, resolve: endTurn } = Promise.withResolvers<void>();
  // An update that stops waiting must not let the next one overtake those before it.
  const last = before === undefined ? own : before.then(() => own);
  turns.set(key, last);
  void last.then(() => turns.get(key) === last && turns.delete(key));
  try {
    if (before !== undefined) await awaitTurn(client, before, key, options);
    return await update();
  } finally {
    endTurn();
  }
}

async function awaitTurn(
  client: CoordinationClient,
  before: Promise<void>,
  key: string,
  options: WaitOptions,
): Promise<void> {
  const what = `earlier updates of ${JSON.stringify(key)} in this process did not finish`;
  const { signal, timeoutMs = TRANSACT_TIMEOUT_MS } = options;
  for (;;) {
    const pausedMs = pausedMsOf(client);
    const bounds = new WaitBounds(portsOf(client).clock, { signal, timeoutMs }, what);
    try {
      return await abortable(before, bounds.signal);
    } catch (error) {
      const wasPaused = options.timeoutMs === undefined && pausedMsOf(client) > pausedMs;
      if (!wasPaused || signal?.aborted || !isEngineError(error, "WAIT_TIMEOUT"))
        throw bounds.trace(error);
    } finally {
      bounds.release();
    }
  }
}
