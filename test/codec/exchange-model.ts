import * as fc from "fast-check";
import {
  EXCHANGE_ACTIONS,
  EXCHANGE_STOPS,
  type ExchangeCommand,
  type ExchangeResult,
} from "../../src/wire/codec/exchange.ts";
import { keyToString, stringToKey } from "../../src/wire/codec/key-string.ts";
import { bytes, uint64 } from "./arbitraries.ts";

/** Arbitrary exchanges, and their translation to and from the messages of the generated code. */

const text = bytes.map((some) => keyToString(some));
const list = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 2 });
const conditions = list(fc.record({ key: text, rangeEnd: text, number: uint64 }));
const steps = list(
  fc.record({
    action: fc.constantFrom(...EXCHANGE_ACTIONS),
    ...{ key: text, value: text, field: text, ttlMs: uint64, isOptional: fc.boolean() },
  }),
);
const write = fc.record({ key: text, value: fc.option(bytes, { nil: undefined }), ttlMs: uint64 });
const take = fc.record({
  ...{ index: text, count: uint64, conditions, limits: conditions, steps, arguments: list(text) },
  ...{ scarceField: text, scarceMax: uint64, peek: text, timeMs: uint64, secondIndex: text },
});

export const exchange: fc.Arbitrary<ExchangeCommand> = fc.record({
  ...{ kind: fc.constant("exchange" as const), waitMs: uint64, prefix: text, conditions },
  changes: list(fc.record({ conditions, writes: list(write), hasRevision: fc.boolean() })),
  trims: list(fc.record({ index: text, keep: uint64, before: text, steps })),
  take: fc.option(take, { nil: undefined }),
});

export const exchangeResult: fc.Arbitrary<ExchangeResult> = fc.record({
  kind: fc.constant("exchange" as const),
  ...{ applied: list(fc.boolean()), isTrimBehind: fc.boolean(), peeked: text, timeMs: uint64 },
  taken: list(fc.record({ key: text, value: bytes, values: list(bytes) })),
  stop: fc.constantFrom(...EXCHANGE_STOPS),
});

const enums: Record<string, readonly string[]> = { action: EXCHANGE_ACTIONS, stop: EXCHANGE_STOPS };

export function toGenerated(value: unknown, field = ""): never {
  if (enums[field] !== undefined) return enums[field].indexOf(value as string) as never;
  if (typeof value === "string") return stringToKey(value) as never;
  if (typeof value === "number") return BigInt(value) as never;
  if (Array.isArray(value)) return value.map((item) => toGenerated(item)) as never;
  if (typeof value !== "object" || value instanceof Uint8Array) return value as never;
  const fields = Object.entries(value!).filter(([name]) => name !== "kind");
  return Object.fromEntries(fields.map(([name, one]) => [name, toGenerated(one, name)])) as never;
}

export function fromGenerated(value: unknown, field = "", type = ""): never {
  if (enums[field] !== undefined) {
    if (enums[field][value as number] === undefined) throw new Error(`unknown ${field}`);
    return enums[field][value as number] as never;
  }
  if (typeof value === "bigint") return Number(value) as never;
  if (Array.isArray(value)) return value.map((item) => fromGenerated(item, field, type)) as never;
  const isValue = field.startsWith("value") && !type.endsWith("Step");
  if (value instanceof Uint8Array) return (isValue ? value : keyToString(value)) as never;
  if (typeof value !== "object") return value as never;
  const { $typeName, $unknown: _, ...fields } = value as Record<string, string>;
  const entries = Object.entries(fields).map(([name, one]) => [
    name,
    fromGenerated(one, name, $typeName),
  ]);
  return Object.fromEntries(entries) as never;
}
