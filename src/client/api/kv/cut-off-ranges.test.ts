import * as fc from "fast-check";
import { afterAll, afterEach, expect, it, vi } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { EmbeddedEngine } from "../../../index.ts";
import type { KeyRange } from "./range.ts";
import type { TxnStep } from "./txn-steps.ts";

const engine = await EmbeddedEngine.startInMemory();
const client = engine.client();
afterAll(() => engine.close());
afterEach(() => void vi.restoreAllMocks());

const KIB = 1024;
const range = (keys: string | { prefix: string }, limit?: number): TxnStep => {
  return { kind: "range", keys, ...(limit && { limit }) };
};
/** Describes values by their first letter and their length. */
const shown = ({ entries }: KeyRange) =>
  entries.map(({ value }) => `${String.fromCharCode(value[0]!)}${value.length}`);

async function commit(...steps: TxnStep[]): Promise<KeyRange[]> {
  const { results } = await client
    .txn()
    .then(...steps)
    .commit();
  return results.filter((result) => result.kind === "range");
}

/** Stores a key that uses up all that a transaction may return, and returns the step that reads it. */
async function budgetEater(): Promise<TxnStep> {
  await client.put("large", "l".repeat(1024 * KIB));
  return range("large");
}

it("returns what each step saw, however much the steps return together", async () => {
  const sizes = fc.constantFrom(1, 30 * KIB, 600 * KIB);
  const key = fc.record({
    before: fc.option(sizes),
    change: fc.oneof(sizes, fc.constantFrom("delete", "none")),
  });
  const check = async (keys: { before: number | null; change: number | string }[]) => {
    const steps: TxnStep[] = [];
    const expected: string[][] = [];
    await client.deleteRange({ prefix: "k/" });
    for (const [at, { before, change }] of keys.entries()) {
      const name = `k/${at}`;
      const old = before === null ? [] : [`o${before}`];
      if (before !== null) await client.put(name, "o".repeat(before));
      steps.push(range(name));
      if (change === "delete") steps.push({ kind: "delete", keys: name });
      if (typeof change === "number")
        steps.push({ kind: "put", key: name, value: "n".repeat(change) });
      steps.push(range(name));
      expected.push(old, change === "none" ? old : change === "delete" ? [] : [`n${change}`]);
    }
    const results = await commit(...steps);
    expect(results.map(shown)).toEqual(expected);
    expect(results.filter(({ more }) => more)).toEqual([]);
  };
  await fc.assert(fc.property(fc.array(key, { minLength: 4, maxLength: 6 }), check), {
    numRuns: 15,
  });
});

it("returns the last write before the transaction, which a later step deletes", async () => {
  const large = await budgetEater();
  await client.put("last", "v");
  const [, last] = await commit(large, range("last"), { kind: "delete", keys: "last" });
  expect(shown(last!)).toEqual(["v1"]);
});

it("completes ranges in the nested branch that ran, up to their limit", async () => {
  for (const name of ["a", "b", "c"]) await client.put(`p/${name}`, name);
  const { results } = await client
    .txn()
    .then(await budgetEater(), {
      kind: "txn",
      if: [{ key: "p/a", exists: false }],
      else: [range({ prefix: "p/" }, 2), { kind: "delete", keys: { prefix: "p/" } }],
    })
    .commit();
  const [read] = results[1]?.kind === "txn" ? results[1].results : [];
  expect(shown(read as KeyRange)).toEqual(["a1", "b1"]);
  expect(read).toMatchObject({ count: 3, more: true });
});

it("completes ranges if the only ones are in a nested else", async () => {
  await client.put("small", "s");
  const never = [{ key: "small", exists: false }];
  const nested: TxnStep = { kind: "txn", if: never, else: [await budgetEater(), range("small")] };
  const [result] = (await client.txn().then(nested).commit()).results;
  expect(shown((result?.kind === "txn" && result.results[1]) as KeyRange)).toEqual(["s1"]);
});

it("does not read again if only the step's own limit has left keys out", async () => {
  for (const name of ["a", "b"]) await client.put(`few/${name}`, name);
  const query = vi.spyOn(client, "query");
  expect((await commit(range({ prefix: "few/" }, 1))).map(shown)).toEqual([["a1"]]);
  expect(query).not.toHaveBeenCalled();
});

it("reads an unchanged key even if the history is gone, but never a newer value", async () => {
  await client.put("same", "s");
  await client.put("changed", "c");
  const real = client.query.bind(client);
  let compacted: Promise<void> | undefined;
  vi.spyOn(client, "query").mockImplementation(async (...args) => {
    compacted ??= client.put("changed", "newer").then(({ revision }) => client.compact(revision));
    await compacted;
    return await real(...args);
  });
  const [, same, changed] = await commit(await budgetEater(), range("same"), range("changed"));
  expect(shown(same!)).toEqual(["s1"]);
  expect(() => changed!.entries).toThrow(/was applied, but .* could not be read/);
});

it("resolves, but does not show an existing key as missing, if it cannot be read", async () => {
  await client.put("small", "s");
  vi.spyOn(client, "query").mockRejectedValue(new EngineError("CLUSTER_UNAVAILABLE", "no leader"));
  const put = { kind: "put", key: "written", value: "yes" } as const;
  const [, small, missing] = await commit(await budgetEater(), range("small"), range("none"), put);
  expect([small!.count, small!.more, missing!.entries]).toEqual([1, true, []]);
  expect(() => small!.entries).toThrow(
    expect.objectContaining({ code: "INVALID_RESPONSE", outcome: "unknown" }),
  );
  expect(await client.getString("written")).toBe("yes");
});

it("does not guess at a range that the transaction changes on both sides of the step", async () => {
  const put = (key: string) => ({ kind: "put", key, value: "v" }) as const;
  const steps = [await budgetEater(), put("both/a"), range({ prefix: "both/" }), put("both/b")];
  const [, both] = await commit(...steps);
  expect(() => both!.entries).toThrow(/both before and after/);
});

it("stops reading again after 64 MiB", async () => {
  const large = await budgetEater();
  const results = await commit(...Array.from({ length: 80 }, () => large));
  expect(shown(results[64]!)).toEqual([`l${1024 * KIB}`]);
  expect(() => results[79]!.entries).toThrow(/more than 64 MiB/);
});
