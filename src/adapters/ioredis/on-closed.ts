import type { EngineClient } from "../../client/api/engine-client.ts";
import { internalsOf } from "../../coordination/recipe-ports.ts";

/** Calls `listener` when the client or its engine closes, perhaps twice. Returns how to unsubscribe. */
export function onClosed(client: EngineClient, listener: () => void): () => void {
  // An engine closes only the client that its recipes share.
  const clients = new Set([client, internalsOf(client).leaseOwner ?? client]);
  const stops = [...clients].map((one) => internalsOf(one).onClose?.(listener));
  return () => {
    for (const stop of stops) stop?.();
  };
}
