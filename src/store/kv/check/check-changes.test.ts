import * as fc from "fast-check";
import { expect, it } from "vitest";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import type { TxnCommand, TxnOperation } from "../../../wire/codec/kv-command.ts";
import { KV_LIMITS_DEFAULTS as limits } from "../limits.ts";
import { spanRange } from "../prefix-range.ts";
import { checkTxn } from "./check-txn.ts";
import { rankKeys } from "./rank-keys.ts";

const key = fc.constantFrom(..."abcdefghijklmnop", "a\0", "ab").map(stringToKey);
const { txn } = fc.letrec<{ txn: TxnCommand; operation: TxnOperation }>((tie) => ({
  txn: fc.record({
    kind: fc.constant("txn"),
    compares: fc.constant([]),
    success: fc.array(tie("operation"), { maxLength: 3 }),
    failure: fc.array(tie("operation"), { maxLength: 3 }),
  }),
  operation: fc.oneof(
    { maxDepth: 3 },
    key.map((key) => ({ kind: "put", key, value: key, lease: 0, ttlMs: 0 }) as const),
    fc.record({
      kind: fc.constant("deleteRange" as const),
      key,
      rangeEnd: fc.oneof(key, fc.constantFrom(undefined, new Uint8Array(0))),
    }),
    tie("txn"),
  ),
}));

function leavesOf(operation: TxnOperation): TxnOperation[] {
  if (operation.kind !== "txn") return [operation];
  return [...operation.success, ...operation.failure].flatMap(leavesOf);
}

function covers(change: TxnOperation, put: TxnOperation): boolean {
  if (put.kind !== "put" || change.kind === "txn") return false;
  const { from, to } = spanRange({ rangeEnd: undefined, ...change });
  const key = spanRange({ key: put.key, rangeEnd: undefined }).from;
  return from <= key && key < to;
}

/** Reference implementation: compares every pair of changes that can run together. */
function conflicts(operation: TxnOperation): boolean {
  if (operation.kind !== "txn") return false;
  return [operation.success, operation.failure].some((branch) =>
    branch.some((one, at) => {
      const others = branch.filter((_, other) => other !== at).flatMap(leavesOf);
      return conflicts(one) || leavesOf(one).some((put) => others.some((it) => covers(it, put)));
    }),
  );
}

it("rejects a transaction if and only if two of its changes can conflict", async () => {
  await fc.assert(
    fc.property(txn, (command) => {
      if (conflicts(command)) expect(() => checkTxn(command, limits)).toThrow("twice");
      else checkTxn(command, limits);
    }),
    { numRuns: 2_000 },
  );
});

it("ranks keys with long common prefixes in byte order", async () => {
  const part = fc.constantFrom("", "\0", "\u00ff", "a".repeat(47), "a".repeat(48), "b".repeat(30));
  const long = fc.array(part, { maxLength: 6 }).map((parts) => parts.join(""));
  await fc.assert(
    fc.property(fc.array(long, { maxLength: 60 }), (keys) => {
      const ranked = keys.map((key) => ({ bytes: stringToKey(key), rank: -1 }));
      rankKeys(ranked);
      const sorted = [...new Set(keys)].sort();
      expect(ranked.map(({ rank }) => rank)).toEqual(keys.map((key) => sorted.indexOf(key)));
    }),
  );
});
