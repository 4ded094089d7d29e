import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { appendStamp, encodeKvWrite, stampOf } from "../../../wire/codec/write-marks.ts";
import type { StampSource } from "../driver/cluster-time.ts";

type StampedStore = Pick<KvStateMachine, "lastStampMs"> &
  Partial<Pick<KvStateMachine, "nextDeadlineMs" | "query">>;

/** Gives the driver the store's timestamps, from which it derives cluster time. */
export function kvStamps(store: StampedStore): StampSource {
  return {
    stampOf,
    get lastStampMs() {
      return store.lastStampMs;
    },
    timeCommand(stampMs) {
      if (store.nextDeadlineMs === undefined) return undefined;
      const slab = new Slab();
      return appendStamp(slab, encodeKvWrite(slab, { kind: "time" }), stampMs);
    },
    isSafeToLose: (command) => isSafeToLose(store, command),
  };
}

/** Fits a renewal with a writer's identity. Longer commands need not be decoded. */
const decodedBytesMax = 256;

/**
 * Losing a time entry only delays expiry. Losing a renewal is harmless if the lease's previous
 * renewal carries the newest timestamp: cluster time then restarts from that timestamp, so the lease
 * has its full TTL left (rule: unsealed-renewals).
 */
function isSafeToLose(store: StampedStore, bytes: Uint8Array): boolean {
  if (bytes.length > decodedBytesMax || stampOf(bytes) === undefined) return false;
  const command = decodeWriteCommand(bytes);
  if (command.kind === "time") return true;
  // A session stores the command's outcome, which is data.
  if (command.kind !== "leaseKeepAlive" || command.mark !== undefined) return false;
  if (command.alias !== undefined) return false;
  const lease = store.query?.({ kind: "leaseTimeToLive", id: command.id, keys: false }, 0);
  return lease?.kind === "lease" && lease.ttlMs > 0 && lease.remainingMs === lease.ttlMs;
}
