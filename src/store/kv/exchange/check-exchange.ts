import {
  EXCHANGE_ENTRIES_MAX,
  type ExchangeCommand,
  type ExchangeCondition,
  type ExchangeStep,
  type ExchangeTake,
} from "../../../wire/codec/exchange.ts";
import { checkKey, checkValue, refuse } from "../check/check-sizes.ts";
import { checkTxnCount } from "../check/check-txn.ts";
import { checkTtl } from "../leases/check-lease.ts";
import type { KvLimits } from "../limits.ts";
import { isTemplate } from "./template.ts";

/** Together these keep an exchange to a few thousand keys, so that it is applied in one step. */
const partsMax = { changes: 1_024, writes: 1_024, conditions: 1_024, trims: 3, steps: 6 };
const templateBytesMax = 4_096;
const revisionBytesMax = 12;

/** Rejects an exchange that is malformed or too large. */
export function checkExchange(exchange: ExchangeCommand, limits: KvLimits): void {
  const { prefix, changes, trims, take } = exchange;
  checkKey(prefix.length, limits);
  if (!prefix.endsWith("/")) refuse("the prefix of an exchange must end with a slash");
  if (exchange.waitMs > 0) checkWaiting(exchange);
  checkCount("changes", changes.length);
  checkCount("trims", trims.length);
  const conditions = [...exchange.conditions];
  let writes = 0;
  for (const change of changes) {
    for (const condition of change.conditions) conditions.push(condition);
    const growth = change.hasRevision ? revisionBytesMax : 0;
    writes += change.writes.length;
    for (const { key, value, ttlMs } of change.writes) {
      checkKey(prefix.length + key.length + growth, limits);
      if (value !== undefined) checkValue("value", value.length + growth, limits);
      if (ttlMs !== 0) checkTtl(ttlMs);
    }
  }
  checkCount("writes", writes);
  checkTxnCount("operations", writes, limits);
  for (const { index, before, steps } of trims) checkWalk([index, before], steps);
  if (take !== undefined) checkTake(take, conditions);
  checkCount("conditions", conditions.length);
  for (const { key, rangeEnd } of conditions)
    checkKey(prefix.length + Math.max(key.length, rangeEnd.length - 1), limits);
}

/** A write that waits in a session would keep all later writes from being acknowledged. */
function checkWaiting(exchange: ExchangeCommand & { readonly mark?: unknown }): void {
  const { changes, trims, take, mark } = exchange;
  if (changes.length + trims.length > 0 || (take?.count ?? 0) === 0 || mark !== undefined)
    refuse("an exchange that waits must only take entries, and must not be part of a session");
}

function checkTake(take: ExchangeTake, conditions: ExchangeCondition[]): void {
  if (Math.max(take.count, take.arguments.length) > EXCHANGE_ENTRIES_MAX)
    refuse(`an exchange can take at most ${EXCHANGE_ENTRIES_MAX} entries`);
  checkWalk(
    [take.index, take.secondIndex, take.peek, take.scarceField, ...take.arguments],
    take.steps,
  );
  for (const condition of take.conditions) conditions.push(condition);
  for (const limit of take.limits) conditions.push(limit);
}

function checkWalk(texts: string[], steps: readonly ExchangeStep[]): void {
  checkCount("steps", steps.length);
  for (const { key, value, field } of steps) texts.push(key, value, field);
  for (const { length } of texts) {
    if (length > templateBytesMax)
      refuse(`a field of an exchange has ${length} bytes; the limit is ${templateBytesMax}`);
  }
  for (const { key, value, ttlMs } of steps) {
    if (!isTemplate(key) || !isTemplate(value)) refuse("a step of an exchange has a bad template");
    if (ttlMs !== 0) checkTtl(ttlMs);
  }
}

function checkCount(what: keyof typeof partsMax, count: number): void {
  if (count > partsMax[what])
    refuse(`an exchange has ${count} ${what}; the limit is ${partsMax[what]}`);
}

/** Whether an exchange writes a key with a TTL. */
export function hasTtl({ changes, trims, take }: ExchangeCommand): boolean {
  for (const { writes } of changes) for (const { ttlMs } of writes) if (ttlMs !== 0) return true;
  for (const { steps } of trims) for (const { ttlMs } of steps) if (ttlMs !== 0) return true;
  for (const { ttlMs } of take?.steps ?? []) if (ttlMs !== 0) return true;
  return false;
}

/** Returns the keys that an exchange may create. Its templates stand for the keys that they name. */
export function keysPut({ prefix, changes, trims, take }: ExchangeCommand): string[] {
  const keys: string[] = [];
  for (const { writes } of changes)
    for (const { key, value } of writes) if (value !== undefined) keys.push(prefix + key);
  for (const { steps } of take === undefined ? trims : [...trims, take])
    for (const { action, key } of steps)
      if (action === "put" || action === "merge") keys.push(prefix + key);
  return keys;
}
