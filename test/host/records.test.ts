import * as v from "valibot";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import { records, transact } from "../../src/coordination/index.ts";
import { asText, EmbeddedEngine, type EngineClient } from "../../src/index.ts";

let engine: EmbeddedEngine;
let client: EngineClient;
beforeEach(async () => {
  engine = await EmbeddedEngine.startInMemory();
  client = engine.client();
});
afterEach(() => engine.close());

const schemas = {
  zod: z.object({ n: z.number() }),
  valibot: v.object({ n: v.number() }),
  "an asynchronous schema": z.object({ n: z.number() }).refine(async () => true),
};

describe.each(Object.entries(schemas))("records with %s", (_, schema) => {
  const open = (onInvalid?: (entry: { key: string }) => void) =>
    records<{ n: number }>(client, "r/", { schema, ...(onInvalid && { onInvalid }) });

  it("refuse an invalid value, name its field and write nothing", async () => {
    const says = /the value for "r\/a" does not fit the schema: n: /;
    await expect(open().put("a", { n: "1" } as never)).rejects.toThrow(says);
    await expect(open().update("a", () => ({ n: "1" }) as never)).rejects.toThrow(says);
    expect(await client.get("r/a")).toBeUndefined();
  });

  it("fail on an invalid stored value, unless onInvalid is set", async () => {
    await client.put("r/bad", '{"n":null}');
    await client.put("r/broken", "{");
    await open().put("good", { n: 1 });
    await expect(open().get("bad")).rejects.toThrow('record "r/bad" does not fit the schema');
    await expect(open().get("broken")).rejects.toThrow('record "r/broken" is not JSON');
    await expect(open().list()).rejects.toThrow("r/bad");
    const skipped: string[] = [];
    const { entries } = await open(({ key }) => skipped.push(key)).list();
    expect([entries, skipped]).toEqual([[{ key: "good", value: { n: 1 } }], ["bad", "broken"]]);
  });

  it("lose none of many concurrent updates", async () => {
    const add = () => open().update("a", (now) => ({ n: (now?.n ?? 0) + 1 }));
    const addInTransaction = () =>
      transact(client, async (tx) => {
        const n = ((await open().in(tx).get("a"))?.n ?? 0) + 1;
        await open().in(tx).put("a", { n });
        return { n };
      });
    const calls = Array.from({ length: 60 }, (_, at) =>
      at % 3 === 0 ? addInTransaction() : add(),
    );
    expect(new Set((await Promise.all(calls)).map(({ n }) => n)).size).toBe(60);
    expect(await open().get("a")).toEqual({ n: 60 });
  });
});

describe("records", () => {
  it("return a schema's output, and never transform a value twice", async () => {
    const dates = records(client, "d/", { schema: z.string().transform((text) => new Date(text)) });
    expect(await dates.update("a", () => "2030-01-01")).toEqual(new Date("2030-01-01"));
    const cents = records(client, "c/", { schema: z.number().transform((whole) => whole * 100) });
    await cents.put("a", 2);
    expect([await client.getString("c/a"), await cents.get("a")]).toEqual(["2", 200]);
  });

  it.each([
    undefined,
    Number.NaN,
    { a: new Map() },
    { f: () => 1 },
    1n,
    { a: Buffer.of(1) },
    { a: [undefined] },
    new Error("x"),
    new Date(Number.NaN),
  ])("refuse a value that JSON would change (%#)", async (value) => {
    await expect(records(client, "r/").put("a", value)).rejects.toThrow("cannot be stored as JSON");
  });

  it("store defaults once, and drop the fields that the schema strips", async () => {
    let made = 0;
    const users = records(client, "u/", {
      schema: z.object({ id: z.number().default(() => ++made) }),
    });
    await users.put("a", { password: "secret" } as never);
    expect([await users.get("a"), await client.getString("u/a")]).toEqual([{ id: 1 }, '{"id":1}']);
  });

  it("commit or fail as a whole if an asynchronous put is not awaited", async () => {
    const numbers = records(client, "n/", { schema: z.number().refine(async (n) => n > 0) });
    const write = (n: number) =>
      transact(client, (tx) => {
        tx.put("other", String(n));
        void numbers.in(tx).put("a", n);
      });
    await write(1);
    await expect(write(-1)).rejects.toThrow("does not fit the schema");
    expect([await client.getString("other"), await numbers.get("a")]).toEqual(["1", 1]);
  });

  it("fill a page in a transaction although records are skipped", async () => {
    for (const [key, value] of Object.entries({ a: "{", b: "1", c: "{", d: "2", e: "3" })) {
      await client.put(`n/${key}`, value);
    }
    const numbers = records(client, "n/", { onInvalid: () => undefined });
    const { entries } = await transact(client, (tx) => numbers.in(tx).list({ limit: 2 }));
    expect(entries.map(({ key }) => key)).toEqual(["b", "d"]);
  });

  it("reject with the abort reason while change is still running", async () => {
    const caller = new AbortController();
    const change = () => new Promise<never>(() => caller.abort("enough"));
    const update = records(client, "n/").update("a", change, { signal: caller.signal });
    await expect(update).rejects.toBe("enough");
  });

  it("list pages by prefix, after and limit", async () => {
    const all = records<number>(client, "ä/");
    await Promise.all(["a", "b1", "b2", "b3", "c"].map((key, at) => all.put(key, at)));
    const keysOf = async (options: object) =>
      (await all.list(options)).entries.map(({ key }) => key);
    expect(await keysOf({ limit: 2 })).toEqual(["a", "b1"]);
    expect(await keysOf({ prefix: "b", after: "b1" })).toEqual(["b2", "b3"]);
    expect(await keysOf({ prefix: "b", after: "a" })).toEqual(["b1", "b2", "b3"]);
    expect(await keysOf({ prefix: "b", after: "c" })).toEqual([]);
  });

  it("watch every change after a list, and release the watch on break", async () => {
    const all = records<number>(client, "r/");
    const { revision } = await all.list();
    await all.put("a", 1);
    await all.delete("a");
    const seen = [];
    for await (const event of all.watch({ fromRevision: revision + 1 })) {
      if (seen.push(event) === 2) break;
    }
    expect(seen).toEqual([
      { kind: "put", key: "a", value: 1, revision: revision + 1 },
      { kind: "delete", key: "a", revision: revision + 2 },
    ]);
    expect((await engine.admin.status()).watches).toBe(0);
  });

  it("keep a record's lease on update", async () => {
    const all = records<number>(client, "r/");
    const lease = await client.grantLease(60_000);
    await all.put("a", 1, { lease });
    await all.update("a", (n = 0) => n + 1);
    await lease.revoke();
    expect(await all.get("a")).toBeUndefined();
  });

  it("treat an update that returns nothing as a mistake, unless there is no record", async () => {
    const all = records<number>(client, "r/");
    expect(await all.update("a", () => undefined)).toBeUndefined();
    await all.put("a", 1);
    await expect(all.update("a", () => undefined)).rejects.toThrow("must return the new record");
  });

  it.each([
    [() => records(client, ""), "records: prefix must be a non-empty string"],
    [() => records(client, "r/", schemas.zod as never), "options must be { schema }"],
    [() => records(client, "r/", { schema: {} as never }), "schema must be a Standard Schema"],
    [() => records(client, "r/").get(7 as never), "records.get: key must be a string, got 7"],
    [() => records(client, "r/").update("a", 1 as never), "change must be a function, got 1"],
    [() => records(client, "r/").in(client as never), "tx must be the tx that transact passes"],
    [() => asText(client.scanPrefix("")), "asText: result must be an awaited result"],
  ])("name a wrong argument (%#)", async (call, says) => {
    await expect((async () => await call())()).rejects.toThrow(says);
  });
});

it("asText decodes scans and watch events, and refuses bytes that are not UTF-8", async () => {
  const watch = client.watch("k");
  await client.put("k", "ü");
  expect(asText(await client.scanPrefix("k")).entries).toEqual([{ key: "k", value: "ü" }]);
  expect(asText((await watch.next()).value)).toMatchObject({
    events: [{ record: { value: "ü" } }],
  });
  await client.put("k", Uint8Array.of(0xff));
  const scan = await client.scanPrefix("k");
  expect(() => asText(scan)).toThrow("UTF-8");
});
