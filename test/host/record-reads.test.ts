import { randomInt } from "node:crypto";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import { records, transact } from "../../src/coordination/index.ts";
import { EmbeddedEngine, type EngineClient } from "../../src/index.ts";
import { repeats } from "../../tools/checks/thorough.ts";

let engine: EmbeddedEngine;
let client: EngineClient;
beforeEach(async () => {
  engine = await EmbeddedEngine.startInMemory();
  client = engine.client();
});
afterEach(() => engine.close());

const keysOf = ({ entries }: { entries: readonly { key: string }[] }) =>
  entries.map(({ key }) => key);

describe("records.list", () => {
  it("pages like a sorted array, by cursor and by after, also in a transaction", async () => {
    const text = (maxLength: number) => fc.string({ unit: fc.constantFrom(..."a/ü"), maxLength });
    const given = fc.record({
      stored: fc.uniqueArray(fc.tuple(text(3), fc.boolean()), { selector: ([key]) => key }),
      prefix: text(1),
      after: text(2),
      order: fc.constantFrom("ascending", "descending"),
      limit: fc.integer({ min: 1, max: 4 }),
    });
    let run = 0;
    const property = fc.property(given, async ({ stored, after, ...selection }) => {
      const all = records(client, `${run++}/`, { onInvalid: () => undefined });
      const { prefix, order, limit } = selection;
      await Promise.all(
        stored.map(([key, isOk]) => client.put(all.prefix + key, isOk ? "1" : "{")),
      );
      const keys = stored.flatMap(([key, isOk]) => (isOk && key.startsWith(prefix) ? [key] : []));
      keys.sort();
      if (order === "descending") keys.reverse();

      const paged: string[] = [];
      for (let cursor: string | undefined = ""; cursor !== undefined;) {
        expect(encodeURIComponent(cursor)).toBe(cursor);
        const page = await all.list({ ...selection, cursor });
        expect(keysOf(page)).toEqual(keys.slice(paged.length, paged.length + limit));
        paged.push(...keysOf(page));
        cursor = page.nextCursor;
      }
      expect(paged).toEqual(keys);

      const rest = keys.filter((key) => (order === "ascending" ? key > after : key < after));
      const inside = await transact(client, (tx) => all.in(tx).list({ ...selection, after }));
      expect(keysOf(inside)).toEqual(rest.slice(0, limit));
      expect(keysOf(await all.list({ ...selection, after }))).toEqual(rest.slice(0, limit));
    });
    await fc.assert(property, { numRuns: repeats(100) });
  });

  it("has no cursor on a full last page, and keeps its place while records change", async () => {
    const all = records<number>(client, "r/");
    await Promise.all(["1", "2", "3", "4"].map((key) => all.put(key, 1)));
    const newest = { order: "descending", limit: 2 } as const;
    const { nextCursor } = await all.list({ ...newest, cursor: null });
    await Promise.all([all.put("5", 1), all.delete("3")]);
    const last = await all.list({ ...newest, cursor: nextCursor });
    expect([keysOf(last), "nextCursor" in last]).toEqual([["2", "1"], false]);
  });

  it("refuses a cursor that is damaged or belongs to another list", async () => {
    const all = records<number>(client, "r/");
    await Promise.all(["ann/first", "ann/second"].map((key) => all.put(key, 1)));
    const cursor = (await all.list({ prefix: "ann/", limit: 1 })).nextCursor!;
    const cut = cursor.slice(0, randomInt(1, cursor.length));
    for (const list of [
      () => all.list({ prefix: "ann/", cursor: cut }),
      () => all.list({ prefix: "ann/", cursor: `${cursor}!` }),
      () => all.list({ prefix: "bob/", cursor }),
      () => all.list({ prefix: "ann/", order: "descending", cursor }),
      () => records(client, "other/").list({ prefix: "ann/", cursor }),
    ]) {
      await expect(list()).rejects.toMatchObject({
        code: "INVALID_REQUEST",
        message: expect.stringContaining("the cursor is damaged"),
      });
    }
    await expect(all.list({ after: "a", cursor })).rejects.toThrow("either after or cursor");
    await expect(all.list({ cursor: ["a"] as never })).rejects.toThrow("cursor must be a string");
  });
});

it("records.getMany returns validated records in the order of the keys", async () => {
  const all = records(client, "r/", { schema: z.number() });
  await Promise.all([all.put("a", 0), all.put("b", 2), client.put("r/bad", "null")]);
  const keys = ["b", "missing", "a", "b"];
  expect(await all.getMany(keys)).toEqual([2, undefined, 0, 2]);
  expect(await transact(client, (tx) => all.in(tx).getMany(keys))).toEqual([2, undefined, 0, 2]);
  expect(await all.getMany([])).toEqual([]);
  await expect(all.getMany(["a", "bad"])).rejects.toThrow('"r/bad" does not fit');
  await expect(all.getMany("a" as never)).rejects.toThrow("keys must be an array of strings");
});

describe("records.follow", () => {
  const watches = async () => (await engine.admin.status()).watches;

  it("yields the current value and every change of that key alone", async () => {
    const skipped: string[] = [];
    const all = records<number>(client, "r/", { onInvalid: ({ key }) => skipped.push(key) });
    const seen = [];
    for await (const value of all.follow("a")) {
      if (seen.push(value) === 4) break;
      if (seen.length > 1) continue;
      await all.put("a", 1);
      await all.put("ab", 7);
      await client.put("r/a", "{");
      await all.put("a", 2);
      await all.delete("a");
    }
    expect([seen, skipped]).toEqual([[undefined, 1, 2, undefined], ["a"]]);
    expect(await watches()).toBe(0);
  });

  it.each([0, randomInt(2, 6)])("survives the compaction of %i changes", async (changes) => {
    const all = records<number>(client, "r/");
    await all.put("a", 0);
    const values = all.follow("a");
    expect((await values.next()).value).toBe(0);
    for (let value = 1; value <= changes; value++) await all.put("a", value);
    await all.put("other", 1);
    await client.compact((await all.put("other", 2)).revision);
    if (changes > 0) expect((await values.next()).value).toBe(changes);
    const next = values.next();
    await expect.poll(watches, { interval: 5 }).toBe(1);
    await all.put("a", -1);
    expect((await next).value).toBe(-1);
  });

  it.each(["return", "close", "abort"])("ends on %s while it waits", async (how) => {
    const caller = new AbortController();
    const values = records(client, "r/").follow("a", { signal: caller.signal });
    await values.next();
    const next = values.next().catch((error: unknown) => error);
    await expect.poll(watches, { interval: 5 }).toBe(1);
    if (how === "return") await values.return?.();
    else if (how === "close") await client.close();
    else caller.abort("enough");
    expect(await next).toEqual(how === "abort" ? "enough" : { done: true, value: undefined });
    expect(await watches()).toBe(0);
  });

  it("fails on an invalid value, and on a first read that fails", async () => {
    await client.put("r/a", "{");
    await expect(records(client, "r/").follow("a").next()).rejects.toThrow("is not JSON");
    await client.close();
    await expect(records(client, "r/").follow("a").next()).rejects.toMatchObject({
      code: "CLOSED",
    });
  });
});
