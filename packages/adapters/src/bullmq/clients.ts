import type { Lease } from "@d-engine/client";
import { isEngineError } from "@d-engine/core";
import type { QueueKeys } from "./queue-keys.js";
import type { Batcher } from "./store/batcher.js";
import { readEntries } from "./store/reads.js";

/** Lists a worker or an event listener for as long as `lease` lasts. */
export async function listClient(
  { client }: Batcher,
  queue: QueueKeys,
  name: string,
  lease: Lease,
): Promise<void> {
  try {
    await client.put(queue.clients + lease.id, name, { lease });
  } catch (error) {
    // There is nothing to list if the lease has already ended.
    if (!isEngineError(error, "LEASE_NOT_FOUND")) throw error;
  }
}

/** Returns the clients of a queue in the format of Redis's `CLIENT LIST`. */
export async function clientList(store: Batcher, queue: QueueKeys): Promise<string> {
  const entries = await readEntries(store, { prefix: queue.clients });
  const lines = entries.map(({ key, text }) => {
    return `id=${key.slice(queue.clients.length)} name=${text.replace(/\s/g, "_")}`;
  });
  return lines.join("\n");
}
