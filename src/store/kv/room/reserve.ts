import { keyToString } from "../../../wire/codec/key-string.ts";
import type { KeySpan, TxnCommand, TxnOperation } from "../../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../../wire/codec/put-command.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import { putOfAdd } from "../handlers/add.ts";
import type { KvStore } from "../kv-store.ts";
import { spanRange } from "../prefix-range.ts";
import { hasLease, putMayGrow } from "./growth.ts";
import { KEY_OVERHEAD_BYTES } from "./store-memory.ts";

/** A fraction of the general reserve. */
type Share = 0 | 0.5 | 1;
/** The space that a command may use in a full store: part of the general reserve, or a separate one. */
export type ReserveShare = number | "jobs" | "schedulers" | "leases" | { readonly ofJobs: number };
type Branches = Pick<TxnCommand, "success" | "failure">;

/** The key prefixes of the coordination recipes and of the redlock adapter. */
const lockPrefixes = ["_coordination/", "redlock/"];
/** Matches the keys of job queues. The group matches for a job's payload. */
const queueKey = /^_coordination\/(?:jobs|bullmq)\/[^/]*\/(data\/)?/;
/** A transaction that compares this key asks for the job reserve. The key itself is never written. */
const jobReserveKey = /^_coordination\/(?:jobs|bullmq)\/[^/]*\/use-reserve$/;
/** The same for a part of the job reserve. The group is a percentage. */
const partOfReserveKey = /^_coordination\/jobs\/[^/]*\/use-reserve\/(\d\d?)$/;
/** The payload of a BullMQ scheduler's job. */
const scheduledPayloadKey = /^_coordination\/bullmq\/[^/]*\/data\/repeat%3A/;
/** The keys that a worker must write before it can take any job. */
const workerKey = /^_coordination\/(?:jobs|bullmq)\/[^/]*\/(?:live\/worker|client)\//;
/** Maximum size of the key and value of a put that may use the reserve. */
const smallPutBytes = 4_096;
/** The same for a queue's keys. The record of a failed job holds an error text. */
const queuePutBytes = 16_384;
/** Maximum number of keys that are counted as freed: by one range delete, and by one command. */
const freedKeysMax = { range: 1_000, command: 20_000 };

/**
 * Returns what a command may use of a full store. Locks get all of the general reserve. Other leased
 * keys, the progress of jobs and balanced transactions get half, so that they cannot crowd out the
 * locks that deleting may depend on. Leases and sessions are limited by their number.
 *
 * A worker that is refused drops results and long errors, and asks for the job reserve. That covers
 * all keys of queues except payloads. BullMQ runs a scheduler's job only after adding the next one,
 * whose payload may therefore use a small part of it (rule: full-store-reserve).
 *
 * A job that has begun asks for a part of the job reserve. That covers all that its step writes
 * (rule: begun-jobs-first).
 *
 * On a full disk, an overwrite counts like a new key, because the old value stays in its file.
 */
export function reserveFor(
  command: WriteCommand,
  store: KvStore,
  isDiskFull: boolean,
): ReserveShare {
  if (command.kind === "leaseGrant") return "leases";
  if (command.kind === "add") {
    const put = putOfAdd(store, command);
    return put === undefined ? 1 : reserveFor(put, store, isDiskFull);
  }
  if (command.kind === "put" && isWorkerKey(command)) return "jobs";
  if (command.kind !== "put" && command.kind !== "txn") return 0;
  const txn: Branches = command.kind === "txn" ? command : { success: [command], failure: [] };
  const isBalanced = (isCounted: (put: PutCommand) => boolean): boolean =>
    netGrowth(txn, store, { keys: freedKeysMax.command, isCounted, isDiskFull }) <= 0;
  if (command.kind === "txn" && asksForJobReserve(command)) {
    if (isBalanced(isPayloadOrForeign)) return "jobs";
    if (isBalanced((put) => isPayloadOrForeign(put) && !isScheduledPayload(put)))
      return "schedulers";
  }
  for (const { key } of command.kind === "txn" ? command.compares : []) {
    const percent = partOfReserveKey.exec(keyToString(key))?.[1];
    if (percent !== undefined) return { ofJobs: Number(percent) / 100 };
  }
  if (isOnlyLocks(txn, (put) => !isDiskFull && !putMayGrow(put, store))) return 1;
  return isBalanced((put) => shareOf(put) === 0) ? 0.5 : 0;
}

function isWorkerKey(put: PutCommand): boolean {
  return hasLease(put) && put.value.length <= smallPutBytes && workerKey.test(keyToString(put.key));
}

function asksForJobReserve({ compares }: TxnCommand): boolean {
  return compares.some(({ key }) => jobReserveKey.test(keyToString(key)));
}

function isPayloadOrForeign({ key }: PutCommand): boolean {
  const [queue, payload] = queueKey.exec(keyToString(key)) ?? [];
  return queue === undefined || payload !== undefined;
}

function isScheduledPayload({ key }: PutCommand): boolean {
  return scheduledPayloadKey.test(keyToString(key));
}

/** Returns the fraction of the reserve that a put may fill even if nothing is freed for it. */
function shareOf(put: PutCommand): Share {
  const key = keyToString(put.key);
  const bytes = key.length + put.value.length;
  const isSmall = bytes <= smallPutBytes;
  const [queue, payload] = queueKey.exec(key) ?? [];
  if (payload !== undefined) return 0;
  if (queue !== undefined) return bytes <= queuePutBytes ? 0.5 : 0;
  if (!isSmall) return 0;
  if (lockPrefixes.some((prefix) => key.startsWith(prefix))) return 1;
  return hasLease(put) ? 0.5 : 0;
}

function isOnlyLocks(
  { success, failure }: Branches,
  isFree: (put: PutCommand) => boolean,
): boolean {
  return [...success, ...failure].every((part) => {
    if (part.kind === "txn") return isOnlyLocks(part, isFree);
    if (part.kind === "range" || part.kind === "deleteRange") return true;
    return shareOf(part) === 1 || isFree(part);
  });
}

interface Budget {
  /** The number of deleted keys that may still be visited. */
  keys: number;
  /** Whether deletes must make up for a put. */
  readonly isCounted: (put: PutCommand) => boolean;
  readonly isDiskFull: boolean;
}

/** Estimates the bytes that the costlier branch adds, minus those that it frees. */
function netGrowth(txn: Branches, store: KvStore, budget: Budget): number {
  const growthOf = (branch: readonly TxnOperation[]): number => {
    const freed = new Set<string>();
    let bytes = 0;
    for (const part of branch) {
      if (part.kind === "txn") bytes += netGrowth(part, store, budget);
      else if (part.kind === "deleteRange") bytes -= bytesFreed(part, store, freed, budget);
      else if (part.kind !== "range" && budget.isCounted(part))
        bytes += putGrowth(part, store, budget);
    }
    return bytes;
  };
  return Math.max(growthOf(txn.success), growthOf(txn.failure));
}

/** Skips the keys in `freed` and adds the others, since overlapping deletes free a key once. */
function bytesFreed(span: KeySpan, store: KvStore, freed: Set<string>, budget: Budget): number {
  if (budget.keys <= 0) return 0;
  let bytes = 0;
  let keys = 0;
  store.records.walk(spanRange(span), (key, { from, to }) => {
    if (!freed.has(key)) bytes += KEY_OVERHEAD_BYTES + key.length + to - from;
    freed.add(key);
    return ++keys < freedKeysMax.range;
  });
  budget.keys -= keys;
  return bytes;
}

function putGrowth({ key, value, keepValue }: PutCommand, store: KvStore, budget: Budget): number {
  const record = budget.isDiskFull ? undefined : store.records.get(keyToString(key));
  if (record === undefined) return KEY_OVERHEAD_BYTES + key.length + value.length;
  return keepValue === true ? 0 : value.length - (record.to - record.from);
}
