import { describe, expect, it } from "vitest";
import { applyAs, guardedMachine, kvWrite } from "../../../../test/kv/auth-commands.ts";
import { applyNext, bytes, machineWith, put, text } from "../../../../test/kv/commands.ts";
import {
  type ExchangeCommand,
  type ExchangeTake,
  exchangeResultIn,
} from "../../../wire/codec/exchange.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";

const plain = { value: "", field: "", ttlMs: 0, isOptional: false };
const take: ExchangeTake = {
  ...{ index: "in/", count: 1, conditions: [], limits: [], arguments: [] },
  ...{ scarceField: "", scarceMax: 0, peek: "", secondIndex: "", timeMs: 0 },
  steps: [
    { ...plain, action: "put", key: "out/\0tvalue\0" },
    { ...plain, action: "read", key: "data/\0tvalue\0" },
  ],
};
const exchange: ExchangeCommand = {
  ...{ kind: "exchange", waitMs: 0, prefix: "q/" },
  ...{ conditions: [], changes: [], trims: [], take },
};
const jobs = ["a", "b"].flatMap((id) => [
  put(`q/in/${id}`, id),
  put(`q/data/${id}`, "x".repeat(9_000)),
]);

it("takes no second entry when a session repeats it, and keeps no values for that", () => {
  const slab = new Slab();
  const machine = machineWith(...jobs);
  const grant = kvWrite({ kind: "leaseGrant", id: 7, ttlMs: 9_000, session: true });
  applyNext(machine, appendStamp(slab, grant, 1));
  const command = encodeKvWrite(slab, exchange, { id: 7, sequence: 1, acknowledged: 0 });
  const [first, second] = [1, 2].map(() => exchangeResultIn(applyNext(machine, command).detail)!);
  expect(first!.taken.map(({ values }) => values.map(text))).toEqual([["x".repeat(9_000)]]);
  expect(second!.taken).toEqual([{ key: "in/a", value: bytes("a"), values: [] }]);
  expect(machine.get(bytes("q/in/b"))).toBeDefined();
});

it("stops taking once it has read half a megabyte, but always takes one entry", () => {
  const large = ["a", "b"].flatMap((id) => [
    put(`q/in/${id}`, id),
    put(`q/data/${id}`, "x".repeat(600_000)),
  ]);
  const { detail } = applyNext(
    machineWith(...large),
    kvWrite({ ...exchange, take: { ...take, count: 2 } }),
  );
  expect(detail).toMatchObject({ taken: [{ key: "in/a" }], stop: "more" });
});

// Every release must stop at the same entry, or members and replays would diverge.
it.each([
  { action: "put", counted: 7 + 2 },
  { action: "delete", counted: 7 },
  { action: "merge", counted: 7 + 7 },
  { action: "stopIfSet", counted: 7 },
] as const)("counts $counted bytes for the step $action", ({ action, counted }) => {
  const steps = [take.steps[1]!, { ...plain, action, key: "job/\0tvalue\0", value: "{}" }];
  const takenWith = (dataBytes: number) => {
    const stored = ["a", "b"].flatMap((id) => [
      put(`q/in/${id}`, id),
      put(`q/job/${id}`, '{"a":1}'),
      put(`q/data/${id}`, "x".repeat(dataBytes)),
    ]);
    const command = kvWrite({ ...exchange, take: { ...take, steps, count: 2 } });
    return exchangeResultIn(applyNext(machineWith(...stored), command).detail)!.taken.length;
  };
  expect([1, 0].map((less) => takenWith(512 * 1024 - counted - less))).toEqual([2, 1]);
});

it.each([
  ['{"b":2,"a":3}', "n", '{"a":3,"b":2,"n":1}'],
  ['{"__proto__":{"b":2}}', "", '{"a":1,"__proto__":{"b":2}}'],
  ["{}", "__proto__", '{"a":1,"__proto__":1}'],
])("merges %s with the counter '%s', which later steps do not see", (value, field, result) => {
  const guard = { ...plain, action: "stopIfSet", key: "job", field: "b" } as const;
  const steps = [guard, { ...plain, action: "merge", key: "job", value, field } as const, guard];
  const machine = machineWith(put("q/in/a", "a"), put("q/job", '{"a":1}'));
  applyNext(machine, kvWrite({ ...exchange, take: { ...take, steps } }));
  expect(text(machine.get(bytes("q/job"))!)).toBe(result);
});

it("is refused unless its user may read and write the whole prefix", () => {
  const machine = guardedMachine();
  const codeFor = (prefix: string) =>
    applyAs(machine, "alice", kvWrite({ ...exchange, prefix })).refusal?.code;
  expect(["b/", "a/", "c/"].map(codeFor)).toEqual([
    undefined,
    "PERMISSION_DENIED",
    "PERMISSION_DENIED",
  ]);
});

describe("is refused before the log", () => {
  const write = { key: "k", value: bytes("v"), ttlMs: 0 };
  const change = { conditions: [], writes: [write], hasRevision: false };
  const step = (key: string) =>
    ({ take: { ...take, steps: [{ ...plain, action: "read", key }] } }) as const;
  it.each<[string, Partial<ExchangeCommand>]>([
    ["must end with a slash", { prefix: "q" }],
    ["must only take", { waitMs: 1, changes: [change] }],
    ["at most 128 entries", { take: { ...take, count: 129 } }],
    ["7 steps; the limit is 6", { take: { ...take, steps: Array(7).fill(take.steps[1]) } }],
    ["bad template", step("\0tvalue")],
    ["bad template", step("\0xvalue\0")],
    ["bad template", step("\0tvalue\0".repeat(17))],
    ["4097 bytes; the limit is 4096", step("x".repeat(4_097))],
    [
      "needs the leader's timestamp",
      { changes: [{ ...change, writes: [{ ...write, ttlMs: 5 }] }] },
    ],
  ])("%s", (message, fields) => {
    expect(() => machineWith().validate(kvWrite({ ...exchange, ...fields }))).toThrow(message);
  });
});
