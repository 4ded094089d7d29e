import { describe, expect, it } from "vitest";
import { bytes } from "../../../test/kv/commands.ts";
import type { Compare, TxnCommand } from "../../wire/codec/kv-command.ts";
import type { PutCommand } from "../../wire/codec/put-command.ts";
import type { WriteCommand } from "../../wire/codec/write-command.ts";
import { rulesOf } from "./commands.ts";

const span = { key: bytes("a"), rangeEnd: undefined };
const put: PutCommand = { kind: "put", key: span.key, value: bytes("1"), ttlMs: 0 };
const txn: TxnCommand = { kind: "txn", compares: [], success: [], failure: [] };
const count: Compare = { ...span, target: "count", result: "equal", number: 0, value: bytes("") };
const flags = { keysOnly: false, countOnly: false, descending: false };
const pastRead = { kind: "range", ...span, ...flags, limit: 0, revision: 1 } as const;

describe("the feature level of a command", () => {
  it.each<[string, number, WriteCommand]>([
    ["a plain put", 1, put],
    ["a put with a TTL", 2, { ...put, ttlMs: 1 }],
    ["a put that keeps its lease", 4, { ...put, keepLease: true }],
    ["a put that also keeps its value", 6, { ...put, keepLease: true, keepValue: true }],
    ["a put with a deadline", 7, { ...put, expiresAtMs: 1 }],
    ["a transaction of plain puts", 2, { ...txn, success: [put] }],
    ["a nested put", 4, { ...txn, failure: [{ ...txn, success: [{ ...put, keepLease: true }] }] }],
    ["a read of the past", 6, { ...txn, success: [pastRead] }],
    ["a count compare", 7, { ...txn, compares: [count], success: [pastRead] }],
    ["a transaction that names `unlimited`", 8, { ...txn, compares: [count], unlimited: false }],
    ["the raise of a restored revision", 10, { kind: "begin", toRevision: 9 }],
  ])("%s needs level %i", (_, level, command) => {
    expect(rulesOf(command).level(command)).toBe(level);
  });
});
