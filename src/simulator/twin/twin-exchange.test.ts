import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { LogIndex } from "../../base/ids.ts";
import { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import {
  type ExchangeCommand,
  type ExchangeStep,
  exchangeResultIn,
} from "../../wire/codec/exchange.ts";
import type { KvCommand } from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { toBytes, toName } from "../workload/call.ts";
import { describeResult } from "./twin-record.ts";
import { TwinStore } from "./twin-store.ts";

const ids = ["a", "b", "c", "\xc3\xa9 /"];
const key = fc.constantFrom(
  ...[
    "in/1",
    "in/2",
    "in/3",
    "in/4",
    "in/5",
    "old/1",
    "old/2",
    "out/a",
    "in/\0\0",
    "j/%C3%A9%20%2F",
  ],
  ...ids.map((id) => `j/${id}`),
);
const value = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom(...ids.map((id) => JSON.stringify({ id, n: 1 }))) },
  {
    weight: 2,
    arbitrary: fc.constantFrom(...ids, "a\0b\0", '{"id":"b","rare":true}', '{"id":"c","g":"a"}'),
  },
  fc.constantFrom(
    "",
    "{",
    '{"id":"\\u4e2d"}',
    '{"id":{}}',
    '{"id":"a","n":"x"}',
    '{"__proto__":1}',
  ),
  fc.constantFrom("x".repeat(4_097), `{"id":"a","x":"${"[".repeat(300)}"}`),
);
const few = <T>(item: fc.Arbitrary<T>, maxLength: number) => fc.array(item, { maxLength });
const range = fc.record({
  key: fc.constant("out/"),
  rangeEnd: fc.constant("out0"),
  number: fc.nat(3),
});
const condition = fc.oneof(range, fc.record({ key, rangeEnd: fc.constant(""), number: fc.nat(2) }));
const rarely = fc.oneof({ weight: 4, arbitrary: fc.constant([]) }, few(condition, 1));
const plain = { value: "", field: "", ttlMs: 0, isOptional: false };
const steps = fc.shuffledSubarray<ExchangeStep>(
  [
    { ...plain, action: "put", key: "out/\0t.id\0", value: '{"k":\0jkey\0,"t":\0jtime\0}' },
    { ...plain, action: "put", key: "out/\0tposition\0", value: "\0targument\0" },
    { ...plain, action: "put", key: "in/\0t.n\0", value: "\0tvalue\0" },
    { ...plain, action: "delete", key: "j/\0t.g\0", isOptional: true },
    { ...plain, action: "delete", key: "j/\0t.id\0" },
    { ...plain, action: "read", key: "j/\0t.id\0" },
    { ...plain, action: "read", key: "j/\0uvalue\0" },
    { ...plain, action: "merge", key: "j/\0u.id\0", value: '{"by":\0j.id\0}', field: "n" },
    { ...plain, action: "stopIfSet", key: "j/\0t.id\0", field: "rare" },
  ],
  { maxLength: 3 },
);
const index = fc.constantFrom("in/", "in/", "old/");
const write = fc.record({
  key,
  value: fc.option(value.map(toBytes), { nil: undefined }),
  ttlMs: fc.constant(0),
});
const exchange: fc.Arbitrary<ExchangeCommand> = fc.record({
  ...{ kind: fc.constant("exchange" as const), waitMs: fc.constant(0), prefix: fc.constant("q/") },
  conditions: rarely,
  changes: few(
    fc.record({ conditions: rarely, writes: few(write, 2), hasRevision: fc.boolean() }),
    2,
  ),
  trims: few(fc.record({ index, keep: fc.nat(4), before: fc.constantFrom("", "in/2"), steps }), 1),
  take: fc.record({
    ...{ index, count: fc.nat(3), conditions: rarely, limits: few(range, 1), steps },
    ...{ arguments: few(fc.constant("x"), 3), peek: fc.constantFrom("", "old/"), timeMs: fc.nat() },
    ...{ scarceField: fc.constantFrom("", "rare"), scarceMax: fc.nat(1) },
    secondIndex: fc.constantFrom("", "", "old/"),
  }),
});
const put = fc
  .record({ key, value })
  .map(
    (one) =>
      ({ kind: "put", key: toBytes(`q/${one.key}`), value: toBytes(one.value), ttlMs: 0 }) as const,
  );

it("applies exchanges as the reference model does", async () => {
  const seen = new Set<string>();
  const commands = fc.tuple(
    fc.array(put, { minLength: 10, maxLength: 20 }),
    few(fc.oneof(put, exchange), 8),
  );
  await fc.assert(
    fc.property(commands, (lists) => {
      const [store, twin, slab] = [new KvStateMachine(), new TwinStore(), new Slab()];
      for (const command of lists.flat() as KvCommand[]) {
        const bytes = encodeKvWrite(slab, command);
        store.validate(bytes);
        const at = (store.lastApplied + 1) as LogIndex;
        const { succeeded, revision, detail } = store.apply(at, bytes);
        const outcome = { succeeded, revision, detail: describeResult(detail) };
        expect(twin.apply(at, bytes)).toMatchObject(outcome);
        const result = exchangeResultIn(detail);
        if (result !== undefined) seen.add(`${result.stop} ${result.taken.length > 0}`);
      }
      const stored = store
        .scanPrefix(toBytes("q/"))
        .entries.map((one) => [toName(one.key), toName(one.value)]);
      const expected = [...twin.records].map(([name, record]) => [name, record.value]);
      expect(Object.fromEntries(stored)).toEqual(Object.fromEntries(expected));
    }),
    { numRuns: 300 },
  );
  expect([...seen]).toEqual(
    expect.arrayContaining(["empty true", "more true", "stuck false", "unmet false"]),
  );
});
