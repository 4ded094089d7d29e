import type { WorkerOptions } from "bullmq";
import { isEngineError } from "../../base/errors.ts";
import { processLabel, processOf } from "../../coordination/ownership/process-label.ts";
import type { LeaseShare } from "../../jobs/core/lease-share.ts";
import type { WorkerCard } from "../../jobs/core/presence.ts";
import type { QueueKeys } from "./queue-keys.ts";
import { rateOf } from "./queue-meta.ts";
import type { Batcher } from "./store/batcher.ts";
import { readEntries } from "./store/reads.ts";

interface Listed {
  readonly name: string;
  /** Names the process. */
  readonly label: string;
  /** When the client was listed, in Unix time. */
  readonly since: number;
}

/** Describes a worker. BullMQ does not tell its backend if `worker.concurrency` is set later. */
export function cardOf({ concurrency = 1, limiter }: Partial<WorkerOptions>): WorkerCard {
  const rate = rateOf(limiter?.max, limiter?.duration);
  return { slots: Math.ceil(concurrency), ...(rate && { rate }) };
}

/** Lists a worker or an event listener for as long as `lease` lasts. */
export async function listClient(
  { clock }: Batcher,
  queue: QueueKeys,
  name: string,
  lease: LeaseShare,
): Promise<void> {
  const listed: Listed = { name, label: processLabel(), since: clock.wallMs() };
  try {
    await lease.put(queue.clients + lease.id, JSON.stringify(listed));
  } catch (error) {
    // There is nothing to list if the lease has already ended.
    if (!isEngineError(error, "LEASE_NOT_FOUND")) throw error;
  }
}

/** Returns the clients of a queue in the format of Redis's `CLIENT LIST`. */
export async function clientList(store: Batcher, queue: QueueKeys): Promise<string> {
  const entries = await readEntries(store, { prefix: queue.clients });
  const lines = entries.map(({ key, text }) => {
    const { name, label, since } = JSON.parse(text) as Listed;
    const { machine = "unknown", pid = 0 } = processOf(label) ?? {};
    const age = Math.max(0, Math.floor((store.clock.wallMs() - since) / 1_000));
    // Bull Board leaves out clients without an address.
    const fields = { id: key.slice(queue.clients.length), addr: `${machine}:${pid}`, name, age };
    const pairs = Object.entries(fields).map(([field, value]) => `${field}=${value}`);
    return pairs.map((pair) => pair.replace(/\s/g, "_")).join(" ");
  });
  return lines.join("\n");
}
