import type { CancelSignal } from "../../base/ports/cancel-signal.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { CoordinationClient } from "../coordination-client.ts";

/*
 * A listener on an `AbortSignal` costs many times as much as one on a `Cancellation`, so recipes use
 * the latter until they need a real signal.
 */

/** Returns `signal` in the form that `client` needs. Ours accept any `CancelSignal`. */
export function signalFor(client: CoordinationClient, signal: CancelSignal): AbortSignal {
  return client instanceof AbstractKvClient ? (signal as AbortSignal) : realSignal(signal);
}

/** Returns a real signal that aborts with `signal`. */
export function realSignal(signal: CancelSignal): AbortSignal {
  const controller = new AbortController();
  if (signal.aborted) controller.abort(signal.reason);
  else signal.addEventListener("abort", () => controller.abort(signal.reason));
  return controller.signal;
}
