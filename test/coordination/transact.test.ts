import * as fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import { sleep } from "../../src/base/timing/sleep.ts";
import { asText } from "../../src/client/index.ts";
import { records, type Transaction, transact } from "../../src/coordination/index.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let a: BedClient;
let b: BedClient;
beforeEach(() => fresh());

function fresh(): void {
  bed = new StoreBed();
  [a, b] = [bed.client(), bed.client()];
}

async function run<T>(promise: Promise<T>): Promise<T> {
  const followed = follow(promise);
  await bed.clock.advanceUntil(() => followed.isSettled);
  return await promise;
}

async function stored(): Promise<Record<string, string>> {
  const { entries } = asText(await run(b.scanPrefix("")));
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}

/** Runs `read`, lets `other` write during the first attempt, and returns the number of attempts. */
async function attemptsOf(
  read: (tx: Transaction) => Promise<unknown>,
  other: () => Promise<unknown>,
) {
  for (const key of ["p/1", "p/2", "p/3"]) await run(b.put(key, "v"));
  let attempts = 0;
  await run(
    transact(a, async (tx) => {
      await read(tx);
      if (++attempts === 1) await other();
      tx.put("result", "v");
    }),
  );
  return attempts;
}

describe("transact", () => {
  const scan = (tx: Transaction) => tx.scanPrefix("p/");
  const first = (tx: Transaction) => tx.range({ prefix: "p/" }, { limit: 1 });
  const last = (tx: Transaction) => tx.range({ prefix: "p/" }, { limit: 1, order: "descending" });
  const swap = async () => [await b.delete("p/1"), await b.put("p/9", "v")];

  it.each([
    ["a key changes", (tx: Transaction) => tx.get("p/1"), () => b.put("p/1", "v"), 2],
    ["a key is deleted", (tx: Transaction) => tx.get("p/1"), () => b.delete("p/1"), 2],
    ["a missing key appears", (tx: Transaction) => tx.get("q"), () => b.put("q", "v"), 2],
    ["a range gains a key", scan, () => b.put("p/4", "v"), 2],
    ["a range loses a key", scan, () => b.delete("p/2"), 2],
    ["a range loses all its keys", scan, () => b.deleteRange({ prefix: "p/" }), 2],
    ["a range loses one key and gains another", scan, swap, 2],
    ["a key appears before the limit", first, () => b.put("p/0", "v"), 2],
    ["a key changes beyond the limit", first, () => b.delete("p/2"), 1],
    ["a key appears before a descending limit", last, () => b.put("p/4", "v"), 2],
    ["the last key of a descending page changes", last, () => b.put("p/3", "w"), 2],
    ["a key changes beyond a descending limit", last, () => b.delete("p/2"), 1],
    ["an unread key changes", scan, () => b.put("q", "v"), 1],
  ])("when %s", async (_, read, other, attempts) => {
    expect(await attemptsOf(read, other)).toBe(attempts);
  });

  it("never shows the function an inconsistent state, even if it only reads", async () => {
    const both = (value: string) =>
      b.txn().then({ kind: "put", key: "x", value }, { kind: "put", key: "y", value }).commit();
    await run(both("1"));
    const seen = transact(a, async (tx) => {
      const x = await tx.getString("x");
      await both("2");
      return [x, await tx.getString("y"), asText(await tx.scanPrefix("y")).entries[0]?.value];
    });
    expect(await run(seen)).toEqual(["1", "1", "1"]);
  });

  describe("after a key has expired during the attempt", () => {
    const put = (key: string) => () => b.put(key, "new");
    const get = (tx: Transaction) => tx.getString("p/2");
    const list =
      (limit: number, order: "ascending" | "descending" = "ascending") =>
      async (tx: Transaction) =>
        asText(await tx.range({ prefix: "p/" }, { limit, order })).entries.map(
          ({ value }) => value,
        );

    it.each<[string, string, () => Promise<unknown>, (tx: Transaction) => unknown, unknown]>([
      ["a range that gains a key", "x", put("p/3"), list(9), ["lasting", "new"]],
      ["a range that gets the key again", "x", put("p/2"), list(9), ["lasting", "new"]],
      ["a page that a new key has filled", "x", put("p/0"), list(2), ["new", "lasting"]],
      ["a descending page", "x", put("p/3"), list(2, "descending"), ["new", "lasting"]],
      ["a get of the key's next value", "x", put("p/2"), get, "new"],
      ["a second get", "p/2", put("q"), get, undefined],
    ])("does not show it in %s", async (_, firstKey, other, read, expected) => {
      await run(b.put("p/1", "lasting"));
      await run(b.put("p/2", "expired", { ttlMs: 1_000 }));
      let attempts = 0;
      const seen = transact(a, async (tx) => {
        await tx.get(firstKey);
        if (++attempts === 1) await sleep(bed.clock, 2_000).then(other);
        return await read(tx);
      });
      expect(await run(seen)).toEqual(expected);
    });
  });

  it.each([
    ["new keys fill the page", () => Promise.all([b.put("p/0", "v"), b.put("p/00", "v")])],
    ["a key beyond the page is deleted", () => b.delete("p/3")],
  ])("reads a page at its revision without starting over when %s", async (_, other) => {
    for (const key of ["p/1", "p/2", "p/3"]) await run(b.put(key, "v"));
    let attempts = 0;
    const seen = transact(a, async (tx) => {
      await tx.get("x");
      if (++attempts === 1) await other();
      return asText(await tx.range({ prefix: "p/" }, { limit: 2 })).entries.map(({ key }) => key);
    });
    expect([await run(seen), attempts]).toEqual([["p/1", "p/2"], 1]);
  });

  it("reads a descending page at its revision when new keys fill it", async () => {
    for (const key of ["p/1", "p/2", "p/3"]) await run(b.put(key, "v"));
    let attempts = 0;
    const seen = transact(a, async (tx) => {
      await tx.get("x");
      if (++attempts === 1) await Promise.all([b.put("p/4", "v"), b.put("p/5", "v")]);
      const page = await tx.range({ prefix: "p/" }, { limit: 2, order: "descending" });
      return asText(page).entries.map(({ key }) => key);
    });
    expect([await run(seen), attempts]).toEqual([["p/3", "p/2"], 1]);
  });

  it("does not count a takeover toward its default timeout, or that of a queued update", async () => {
    const standby = { pausedMs: 0, isAvailable: false, watch: () => expect.unreachable() };
    a.standby = standby;
    const counts = records<number>(a, "counts/");
    const first = counts.update("n", async (count) => {
      if (count !== undefined) return count + 1;
      standby.pausedMs = 50_000;
      await sleep(bed.clock, 50_000).then(() => b.put("counts/n", "10"));
      return 1;
    });
    const updates = follow(Promise.all([first, counts.update("n", (count) => count! + 1)]));
    await bed.clock.advance(51_000);
    expect([updates.error, updates.value]).toEqual([undefined, [11, 12]]);
  });

  it("starts over if its revision is compacted, even if the function catches the error", async () => {
    await run(b.put("y", "old"));
    let attempts = 0;
    const seen = transact(a, async (tx) => {
      await tx.get("x");
      if (++attempts === 1) bed.compact((await b.put("y", "new")).revision);
      return await tx.getString("y").catch(() => "swallowed");
    });
    expect([await run(seen), attempts]).toEqual(["new", 2]);
  });

  it("reads a range of more keys than a transaction may have conditions", async () => {
    await run(Promise.all(Array.from({ length: 500 }, (_, at) => b.put(`p/${at}`, "v"))));
    await run(transact(a, async (tx) => tx.put("n", String((await scan(tx)).entries.length))));
    expect((await stored()).n).toBe("500");
  });

  it("writes nothing if the function throws", async () => {
    const failing = transact(a, (tx) => {
      tx.put("k", "v");
      throw new Error("mine");
    });
    await expect(run(failing)).rejects.toThrow("mine");
    expect(await stored()).toEqual({});
  });

  it("gives up after timeoutMs of conflicts, with nothing written", async () => {
    const work = async (tx: Transaction) => {
      await tx.get("hot");
      await b.put("hot", "v");
      tx.put("k", "v");
    };
    await expect(run(transact(a, work, { timeoutMs: 5_000 }))).rejects.toMatchObject({
      code: "WAIT_TIMEOUT",
      outcome: "rejected",
    });
    expect(await stored()).toEqual({ hot: "v" });
  });

  it("refuses a write after the function has returned", async () => {
    const tx = await run(transact(a, (tx) => tx));
    expect(() => tx.put("late", "v")).toThrow("the transaction is over");
  });

  it.each([
    [
      (tx: Transaction) => tx.get(7 as never),
      "tx.get: key must be a string or a Uint8Array, got 7",
    ],
    [(tx: Transaction) => tx.put("k", {} as never), "tx.put: value must be a string or"],
    [
      (tx: Transaction) => tx.range("k", { limit: 0 }),
      "tx.range: limit must be a positive integer",
    ],
    ["work" as never, 'transact: work must be a function, got "work"'],
  ])("names a wrong argument (%#)", async (work, says) => {
    await expect(run(transact<unknown>(a, work))).rejects.toThrow(says);
  });

  it("reads its own writes and commits them like a sorted map", async () => {
    const key = fc.stringMatching(/^[a-c]{1,2}$/);
    const step = fc.record({
      kind: fc.constantFrom("put", "delete", "clear", "get", "range"),
      key,
      limit: fc.integer({ min: 1, max: 4 }),
      order: fc.constantFrom("ascending", "descending"),
    });
    const property = fc.property(fc.array(key), fc.array(step), async (keys, steps) => {
      fresh();
      const model = new Map(keys.map((one) => [one, "old"]));
      await run(Promise.all(keys.map((one) => b.put(one, "old"))));
      const under = (prefix: string) =>
        [...model.keys()].filter((one) => one.startsWith(prefix)).sort();
      const work = async (tx: Transaction) => {
        for (const [at, { kind, key, limit, order }] of steps.entries()) {
          const prefix = key[0]!;
          if (kind === "put") {
            model.set(key, String(at));
            tx.put(key, String(at));
          } else if (kind === "delete") {
            model.delete(key);
            tx.delete(key);
          } else if (kind === "get") expect(await tx.getString(key)).toBe(model.get(key));
          else if (kind === "clear") {
            for (const one of under(prefix)) model.delete(one);
            tx.deleteRange({ prefix });
          } else {
            const expected = under(prefix).map((one) => ({ key: one, value: model.get(one) }));
            if (order === "descending") expected.reverse();
            expect(asText(await tx.range({ prefix }, { limit, order })).entries).toEqual(
              expected.slice(0, limit),
            );
          }
        }
      };
      await run(transact(a, work));
      expect(await stored()).toEqual(Object.fromEntries(model));
    });
    await fc.assert(property, { numRuns: repeats(500) });
  });
});
