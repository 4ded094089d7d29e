import type { Exchange } from "../../client/api/kv/exchange.ts";
import {
  type TxnCondition,
  type TxnParts,
  type TxnStep,
  txnParts,
} from "../../client/api/kv/txn-steps.ts";
import type {
  ExchangeChange,
  ExchangeCondition,
  ExchangeWrite,
} from "../../wire/codec/exchange.ts";
import { unchanged } from "../core/exchanges.ts";
import type { Membership } from "../core/presence.ts";
import { type Span, spanOf } from "./queue-keys.ts";

type Change = ExchangeChange<string> & { readonly writes: ExchangeWrite<string>[] };

/** An exchange may have 1,024 changes, conditions and writes each. */
const partsMax = 1_024;

/**
 * Returns the exchange that does what a commit of job changes does, at about half the cost. Returns
 * `undefined` if a key lacks `prefix`, or the commit needs more than an exchange can do.
 *
 * A transaction tests all conditions first, but each change of an exchange sees those before it. So the
 * nested transactions go first. Each concerns a group of its own. An exchange skips a change that would write
 * a key again, so branches exclude each other by a common key. If two have none, the later one creates a
 * new key, which the earlier one can safely delete.
 */
export function commitAsExchange(
  parts: Required<TxnParts>,
  prefix: string,
  worker?: Pick<Membership, "key" | "revision">,
): Exchange | undefined {
  const conditions: ExchangeCondition[] = [];
  let hasWorker = false;
  for (const condition of parts.if) {
    // An exchange cannot test that a key exists, but a worker knows the revision of its own.
    if (condition.key === worker?.key) hasWorker = true;
    else if (!addCondition(conditions, condition, prefix)) return undefined;
  }
  if (hasWorker) conditions.push(unchanged(worker!.key.slice(prefix.length), worker!.revision));
  const changes: Change[] = [];
  const writes: ExchangeWrite<string>[] = [];
  for (const step of parts.then) {
    const isAdded =
      step.kind === "txn" ? addBranches(changes, step, prefix) : addWrite(writes, step, prefix);
    if (!isAdded) return undefined;
  }
  changes.push({ conditions: [], writes, hasRevision: false });
  const total = (part: "conditions" | "writes") =>
    changes.reduce((sum, change) => sum + change[part].length, 0);
  if (Math.max(total("conditions") + conditions.length, total("writes")) > partsMax)
    return undefined;
  return { kind: "exchange", waitMs: 0, prefix, conditions, changes, trims: [], take: undefined };
}

function addBranches(changes: Change[], first: TxnParts, prefix: string): boolean {
  const from = changes.length;
  for (let branch: TxnParts | undefined = first; branch !== undefined;) {
    const conditions: ExchangeCondition[] = [];
    const writes: ExchangeWrite<string>[] = [];
    if (!branch.if!.every((one) => addCondition(conditions, one, prefix))) return false;
    if (!branch.then!.every((one) => addWrite(writes, one, prefix))) return false;
    for (const earlier of changes.slice(from)) {
      if (earlier.writes.some(({ key }) => writes.some((write) => write.key === key))) continue;
      const [created] = writes;
      if (created?.value === undefined) return false;
      earlier.writes.push({ key: created.key, value: undefined, ttlMs: 0 });
    }
    changes.push({ conditions, writes, hasRevision: false });
    const rest: readonly TxnStep[] = branch.else ?? [];
    if (rest.length === 1 && rest[0]!.kind === "txn") branch = rest[0];
    else branch = rest.length === 0 ? undefined : txnParts([], rest);
  }
  return true;
}

function addCondition(all: ExchangeCondition[], condition: TxnCondition, prefix: string): boolean {
  const { key: selection } = condition;
  if (typeof selection === "string") {
    const isMissing = "exists" in condition && !condition.exists;
    const revision = "modRevision" in condition ? condition.modRevision : isMissing && 0;
    if (typeof revision !== "number" || !selection.startsWith(prefix)) return false;
    return all.push(unchanged(selection.slice(prefix.length), revision)) > 0;
  }
  const span = "prefix" in selection ? spanOf(selection.prefix as string) : (selection as Span);
  const count = "count" in condition ? condition.count : undefined;
  const number = typeof count === "object" && "less" in count ? count.less - 1 : count === 0 && 0;
  if (number === false || !span.start.startsWith(prefix)) return false;
  const [key, rangeEnd] = [span.start.slice(prefix.length), span.end.slice(prefix.length)];
  return all.push({ key, rangeEnd, number }) > 0;
}

function addWrite(all: ExchangeWrite<string>[], step: TxnStep, prefix: string): boolean {
  const isPut = step.kind === "put";
  const key = isPut ? step.key : step.kind === "delete" && step.keys;
  if (typeof key !== "string" || !key.startsWith(prefix)) return false;
  const [value, ttlMs] = isPut ? [step.value as string, step.ttlMs ?? 0] : [undefined, 0];
  return all.push({ key: key.slice(prefix.length), value, ttlMs }) > 0;
}
