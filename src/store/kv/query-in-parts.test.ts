import { beforeAll, describe, expect, it } from "vitest";
import { applyNext, bytes, del, put } from "../../../test/kv/commands.ts";
import { workDone, workSince } from "../../base/work.ts";
import type {
  KvQuery,
  RangeSelection,
  SelectiveRangeQuery,
  SortTarget,
} from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { KvStateMachine } from "./kv-state-machine.ts";

const slab = new Slab();
const keys = 20_000;
const name = (at: number): string => `p/${String(at).padStart(6, "0")}`;

const all: SelectiveRangeQuery = {
  kind: "range",
  key: bytes("p/"),
  rangeEnd: bytes("p0"),
  limit: 0,
  revision: 0,
  keysOnly: false,
  countOnly: false,
  descending: false,
};

const selected = (sortTarget: SortTarget, bounds: Partial<RangeSelection> = {}) => ({
  selection: { sortTarget, ...bounds },
});

/** Runs a query step by step, with a write and a delete after each step. */
function inParts(machine: KvStateMachine, query: KvQuery, bytesMax: number) {
  const answer = machine.queryInParts(query, bytesMax);
  if ("kind" in answer) return { answer, parts: 1 };
  for (let parts = 1; ; parts += 1) {
    const before = workDone();
    const part = answer.next();
    const steps = workSince(before).reduce((sum, [, count]) => sum + count, 0);
    expect(steps).toBeLessThan(20_000);
    if (part.done) return { answer: part.value, parts };
    applyNext(machine, put(name(keys - parts), "later"));
    applyNext(machine, del(name(keys - 100 - parts)));
  }
}

describe("KvStateMachine.queryInParts", () => {
  let machine: KvStateMachine;
  beforeAll(() => {
    machine = new KvStateMachine();
    for (let at = 0; at < keys; at += 1) {
      applyNext(machine, put(name((at * 7_919) % keys), `${(at * 31) % 977}`));
    }
    for (let id = 1; id <= 9_000; id += 1) {
      applyNext(
        machine,
        encodeKvWrite(slab, { kind: "leaseGrant", id, ttlMs: 9_000, session: false }),
      );
    }
  });

  it.each([
    { what: "all keys", query: {}, long: true },
    { what: "all keys in descending order", query: { descending: true }, long: true },
    { what: "as many keys as fit in the byte limit", query: {}, bytesMax: 500_000, long: true },
    { what: "more keys than one step", query: { limit: 9_999, keysOnly: true }, long: true },
    { what: "ten keys", query: { limit: 10 }, long: false },
    { what: "a count", query: { countOnly: true }, long: false },
    { what: "one key", query: { key: bytes(name(5)), rangeEnd: undefined }, long: false },
    { what: "the oldest keys", query: { limit: 3, ...selected("createRevision") }, long: true },
    { what: "the newest keys", query: { limit: 3, descending: true, ...selected("modRevision") } },
    { what: "the lowest values", query: { limit: 50, ...selected("value") }, long: true },
    {
      what: "keys only, sorted by value",
      query: { keysOnly: true, ...selected("value") },
      bytesMax: 9_000,
      long: true,
    },
    { what: "the highest values", query: { descending: true, ...selected("value") }, long: true },
    {
      what: "keys created between two revisions",
      query: selected("key", { minCreateRevision: 50, maxCreateRevision: 5_000 }),
      long: true,
    },
  ])("returns the same result as a single-step query: $what", ({ query, bytesMax = 1e9, long }) => {
    const asked: SelectiveRangeQuery = { ...all, ...query };
    const whole = machine.query(asked, bytesMax);
    const { answer, parts } = inParts(machine, asked, bytesMax);
    expect(answer).toEqual(whole);
    expect(parts > 1).toBe(long === true);
  });

  it("reads a past revision consistently despite concurrent writes", () => {
    const revision = machine.revision - 3;
    const whole = machine.query({ ...all, revision }, 1e9);
    const { answer, parts } = inParts(machine, { ...all, revision }, 1e9);
    expect(answer).toEqual(whole);
    expect(parts).toBeGreaterThan(3);
  });

  it.each([
    { what: "sorted by value", query: { limit: 4_000, ...selected("value") } },
    { what: "sorted by revision", query: { descending: true, ...selected("modRevision") } },
    { what: "recently modified", query: selected("key", { minModRevision: 19_000 }) },
    { what: "in descending order", query: { ...selected("key"), descending: true, limit: 7 } },
  ])("selects keys at a past revision: $what", ({ query }) => {
    const revision = machine.revision - 3;
    const whole = machine.query({ ...all, ...query, revision }, 1e9);
    const { answer } = inParts(machine, { ...all, ...query, revision }, 1e9);
    expect(answer).toEqual(whole);
  });

  it("lists leases incrementally", () => {
    const whole = machine.query({ kind: "leaseList" }, 0);
    const { answer, parts } = inParts(machine, { kind: "leaseList" }, 0);
    expect(answer).toEqual(whole);
    expect(parts).toBe(10);
  });
});
