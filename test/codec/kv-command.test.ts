import type { DescMessage } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import { CodecError } from "../../src/wire/codec/codec-error.ts";
import type { CommandResult, KvCommand } from "../../src/wire/codec/kv-command.ts";
import { decodeKvCommand } from "../../src/wire/codec/kv-command-decoder.ts";
import { encodeKvCommand } from "../../src/wire/codec/kv-command-encoder.ts";
import { decodeKvQuery } from "../../src/wire/codec/kv-query-decoder.ts";
import { encodeKvQuery } from "../../src/wire/codec/kv-query-encoder.ts";
import { decodeKvQueryResult } from "../../src/wire/codec/kv-query-result-decoder.ts";
import { encodeKvQueryResult } from "../../src/wire/codec/kv-query-result-encoder.ts";
import { kvPairSize } from "../../src/wire/codec/kv-range-result-encoder.ts";
import { decodeCommandResult } from "../../src/wire/codec/kv-result-decoder.ts";
import { encodeCommandResult, keepCommandResult } from "../../src/wire/codec/kv-result-encoder.ts";
import { kvCommand as kv } from "../../src/wire/proto/index.ts";
import * as arbitrary from "./kv-arbitraries.ts";
import * as expected from "./kv-expected.ts";
import * as generated from "./kv-generated.ts";
import { damaged, wildBytes } from "./wild-bytes.ts";

interface Message {
  readonly name: string;
  readonly schema: DescMessage;
  readonly value: fc.Arbitrary<unknown>;
  readonly encode: (value: never) => Uint8Array;
  readonly generated: (value: never) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => unknown;
  readonly expected: (bytes: Uint8Array) => unknown;
}

const messages: readonly Message[] = [
  {
    name: "Command",
    schema: kv.CommandSchema,
    value: arbitrary.kvCommand,
    encode: encodeKvCommand,
    generated: generated.generatedKvCommand,
    decode: (bytes) => decodeKvCommand(bytes),
    expected: expected.expectedKvCommand,
  },
  {
    name: "CommandResult",
    schema: kv.CommandResultSchema,
    value: arbitrary.commandResult,
    encode: encodeCommandResult,
    generated: generated.generatedCommandResult,
    decode: decodeCommandResult,
    expected: expected.expectedCommandResult,
  },
  {
    name: "Query",
    schema: kv.QuerySchema,
    value: arbitrary.kvQuery,
    encode: encodeKvQuery,
    generated: generated.generatedKvQuery,
    decode: decodeKvQuery,
    expected: expected.expectedKvQuery,
  },
  {
    name: "QueryResult",
    schema: kv.QueryResultSchema,
    value: arbitrary.kvQueryResult,
    encode: encodeKvQueryResult,
    generated: generated.generatedKvQueryResult,
    decode: decodeKvQueryResult,
    expected: expected.expectedKvQueryResult,
  },
];

describe("kv.v1 messages match the generated encoder and round-trip", () => {
  it.each(messages)("$name", async (message) => {
    await fc.assert(
      fc.property(message.value, (value) => {
        const bytes = message.encode(value as never);
        expect(bytes).toEqual(message.generated(value as never));
        expect(message.decode(bytes)).toEqual(value);
      }),
    );
  });
});

describe("kv.v1 decoders agree with the generated code on noncanonical and corrupt input", () => {
  it("reads the explicit zeros of a begin command as missing fields", () => {
    const { decode } = messages.find(({ name }) => name === "Command")!;
    expect(decode(Uint8Array.of(0x5a, 4, 0x08, 0, 0x10, 0))).toStrictEqual({ kind: "begin" });
  });

  it.each(messages)("$name", async ({ schema, value, encode, decode, expected }) => {
    let accepted = 0;
    const inputs = fc.oneof(wildBytes(schema), damaged(encodings(value, encode)));
    await fc.assert(
      fc.property(inputs, (input) => {
        const outcome = outcomeOf(() => decode(input));
        if (outcome !== "refused") accepted++;
        expect(outcome).toEqual(outcomeOf(() => expected(input)));
      }),
      { numRuns: 1500 },
    );
    // Comparing only rejected inputs would prove little.
    expect(accepted).toBeGreaterThan(30);
  });

  it.each(messages)(
    "$name never reads past the view it is given",
    async ({ value, encode, decode }) => {
      await fc.assert(
        fc.property(damaged(encodings(value, encode)), (input) => {
          const padded = new Uint8Array(input.length + 40).fill(1);
          padded.set(input, 20);
          const view = padded.subarray(20, 20 + input.length);
          expect(outcomeOf(() => decode(view))).toEqual(outcomeOf(() => decode(input)));
        }),
      );
    },
  );

  it.each(messages)("$name throws only documented errors", async ({ schema, decode }) => {
    await fc.assert(
      fc.property(wildBytes(schema), (input) => {
        try {
          decode(input);
        } catch (error) {
          const isDocumented =
            error instanceof CodecError || isEngineError(error, "VERSION_MISMATCH");
          if (!isDocumented) throw error;
        }
      }),
    );
  });
});

const key = Uint8Array.of(0x6b);
const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex.replaceAll(" ", ""), "hex"));

describe("a command from a newer version", () => {
  it.each([
    { name: "an operation", hex: "720101", field: "Command .* has field 14" },
    { name: "an addition field", hex: "6a02 3001", field: "Add .* has field 6" },
    { name: "an exchange action", hex: "6206 3204 1202 0805", field: "action is 5" },
    { name: "a put field", hex: "1205 0a016b 4801", field: "Put .* has field 9" },
    { name: "a time field", hex: "4a02 0801", field: "Time .* has field 1" },
    { name: "a begin field", hex: "5a02 1801", field: "Begin .* has field 3" },
    {
      name: "a range field in a transaction",
      hex: "0a08 1206 1a04 0a00 4001",
      field: "Range .* 8",
    },
    { name: "a transaction operation", hex: "0a04 1202 2a00", field: "TxnOperation .* 5" },
    { name: "a compare target", hex: "0a04 0a02 0806", field: "Compare has target 6" },
    { name: "an auth change kind", hex: "5202 080e", field: "AuthChange has kind 14" },
    { name: "an access right", hex: "5204 0801 3003", field: "AuthChange has right 3" },
    { name: "a compare result", hex: "0a04 0a02 1004", field: "Compare has result 4" },
  ])("is rejected if it has $name that this version does not know", ({ hex, field }) => {
    const decode = () => decodeKvCommand(bytesOf(hex));
    expect(decode).toThrow(expect.objectContaining({ code: "VERSION_MISMATCH" }));
    expect(decode).toThrow(new RegExp(field));
  });

  it("is rejected for unknown fields, whereas queries and results skip them", () => {
    expect(decodeKvQuery(bytesOf("520101 0a05 0a016b 4001"))).toMatchObject({ kind: "range", key });
    expect(decodeCommandResult(bytesOf("1805 520101"))).toEqual({ kind: "deleted", deleted: 5 });
  });

  it.each([
    { name: "a command", decode: () => decodeKvCommand(bytesOf("")) },
    { name: "a transaction operation", decode: () => decodeKvCommand(bytesOf("0a02 1200")) },
    { name: "a query", decode: () => decodeKvQuery(bytesOf("520101")) },
    { name: "a command's result", decode: () => decodeCommandResult(bytesOf("520101")) },
    { name: "a query's result", decode: () => decodeKvQueryResult(bytesOf("520101")) },
  ])("throws CodecError for $name with no known content", ({ decode }) => {
    expect(decode).toThrow(CodecError);
  });
});

describe("the transaction nesting limit of 129", () => {
  it("is enforced in commands", () => {
    const deepest = nestedTxn(129);
    expect(decodeKvCommand(encodeKvCommand(deepest))).toEqual(deepest);
    expect(() => encodeKvCommand(nestedTxn(130))).toThrow(/nested deeper than 129/);
    const tooDeep = generated.generatedKvCommand(nestedTxn(130));
    expect(() => decodeKvCommand(tooDeep)).toThrow(CodecError);
    expect(() => decodeKvCommand(tooDeep)).toThrow(/nested deeper than 129/);
  });

  it("is enforced in results", () => {
    const deepest = nestedResult(129);
    expect(decodeCommandResult(encodeCommandResult(deepest))).toEqual(deepest);
    expect(() => encodeCommandResult(nestedResult(130))).toThrow(/nested deeper than 129/);
    const tooDeep = generated.generatedCommandResult(nestedResult(130));
    expect(() => decodeCommandResult(tooDeep)).toThrow(/nested deeper than 129/);
  });
});

it("reuses the encoding of a result that a session keeps, and of no other", () => {
  const [result, equal] = [nestedResult(40), nestedResult(40)];
  const kept = keepCommandResult(result);
  expect(encodeCommandResult(result)).toBe(kept);
  expect(encodeCommandResult(equal)).not.toBe(encodeCommandResult(equal));
  expect(kept).toEqual(generated.generatedCommandResult(equal));
});

it("keeps the flag that lifts a command's limits", () => {
  const range = { kind: "deleteRange", key: Uint8Array.of(1), rangeEnd: undefined } as const;
  for (const limited of [range, nestedTxn(2)]) {
    const command = { ...limited, unlimited: true };
    expect(decodeKvCommand(encodeKvCommand(command))).toEqual(command);
  }
});

it("decodes an explicit false flag as omitted, even after an explicit true", () => {
  const left = decodeKvCommand(Uint8Array.of(18, 0));
  expect(decodeKvCommand(Uint8Array.of(18, 2, 40, 0))).toStrictEqual(left);
  expect(decodeKvCommand(Uint8Array.of(18, 4, 40, 1, 40, 0))).toStrictEqual(left);
});

it("rejects out-of-range numbers and names the field", () => {
  const bad = { kind: "compact", revision: 2 ** 53 } as const;
  expect(() => encodeKvCommand(bad)).toThrow(
    /Compact.revision: 9007199254740992 is not an integer/,
  );
  expect(() => encodeKvQueryResult({ kind: "leases", ids: [-1] })).toThrow(/LeaseIds.ids: -1/);
});

it("decodes keys and values as views of the input", () => {
  const bytes = encodeKvCommand({ kind: "put", key, value: key, lease: 1, ttlMs: 0 });
  const put = decodeKvCommand(bytes);
  if (put.kind !== "put") expect.fail(put.kind);
  expect([put.key.buffer, put.value.buffer]).toEqual([bytes.buffer, bytes.buffer]);
});

it("kvPairSize equals the number of bytes that a pair adds to a range result", () => {
  const numbers = { createRevision: 1, modRevision: 300, version: 2, lease: 0 };
  const pair = { key, value: new Uint8Array(200), ...numbers };
  const range = { kind: "range", count: 1, more: false, revision: 300 } as const;
  const empty = encodeKvQueryResult({ ...range, entries: [] }).length;
  const grown = encodeKvQueryResult({ ...range, entries: [pair] }).length;
  // The outer length prefix grows by one byte.
  expect(grown - empty).toBe(kvPairSize(pair) + 1);
});

function encodings(value: fc.Arbitrary<unknown>, encode: (value: never) => Uint8Array) {
  return value.map((one) => encode(one as never));
}

function outcomeOf(decode: () => unknown): unknown {
  try {
    return decode();
  } catch {
    return "refused";
  }
}

function nestedTxn(depth: number): KvCommand & { kind: "txn" } {
  const success = depth === 1 ? [] : [nestedTxn(depth - 1)];
  return { kind: "txn", compares: [], success, failure: [] };
}

function nestedResult(depth: number): CommandResult & { kind: "txn" } {
  return { kind: "txn", succeeded: true, results: depth === 1 ? [] : [nestedResult(depth - 1)] };
}
