import * as fc from "fast-check";
import * as v from "valibot";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import {
  type Records,
  type RecordsOptions,
  records,
  transact,
} from "../../src/coordination/index.ts";
import { EmbeddedEngine, type EngineClient } from "../../src/index.ts";
import { repeats } from "../../tools/checks/thorough.ts";

let engine: EmbeddedEngine;
let client: EngineClient;
beforeAll(async () => {
  engine = await EmbeddedEngine.startInMemory();
  client = engine.client();
});
afterAll(() => engine.close());
afterEach(() => void vi.restoreAllMocks());

type Json = ReturnType<typeof JSON.parse>;
type Schema = NonNullable<RecordsOptions<Json>["schema"]>;
type Change = (value: Json) => Json;

let count = 0;

/** Stores `newer` under the key `a`, and returns the view of a process with an older schema. */
async function older(schema: Schema, newer: unknown): Promise<Records<Json>> {
  const all = records<Json>(client, `${count++}/`, { schema });
  await client.put(`${all.prefix}a`, JSON.stringify(newer));
  return all;
}

const stored = (all: Records<Json>, key = "a") => records(client, all.prefix).get(key);

async function updated(schema: Schema, newer: unknown, change: Change): Promise<Json> {
  const all = await older(schema, newer);
  await all.update("a", change);
  return await stored(all);
}

const zodUser = z.object({
  n: z.number(),
  note: z.string().optional(),
  home: z.object({ city: z.string() }),
});
const schemas: Record<string, Schema> = {
  zod: zodUser,
  valibot: v.object({
    n: v.number(),
    note: v.optional(v.string()),
    home: v.object({ city: v.string() }),
  }),
  "an asynchronous schema": zodUser.refine(async () => true),
  "a check that strips in place": (user: Json) => {
    delete user.plan;
    delete user.home.zip;
    return user;
  },
};
const writers: Record<string, (all: Records<Json>, change: Change) => Promise<unknown>> = {
  update: (all, change) => all.update("a", change),
  "get and put": (all, change) =>
    transact(client, async (tx) => all.in(tx).put("a", change(await all.in(tx).get("a")))),
  "list, and two puts with a get between": (all, change) =>
    transact(client, async (tx) => {
      void all.in(tx).put("a", { ...(await all.in(tx).list()).entries[0]!.value });
      await all.in(tx).put("a", change(await all.in(tx).get("a")));
    }),
};
const user = { n: 1, note: "x", plan: { tier: 2 }, home: { city: "Oslo", zip: "0150" } };

describe.each(Object.entries(schemas))("an older process with %s", (_, schema) => {
  it.each(Object.entries(writers))("keeps only what it cannot see in %s", async (_, write) => {
    const all = await older(schema, user);
    await write(all, ({ n }) => ({ n: n + 1, home: { city: "Bergen" } }));
    expect(await stored(all)).toEqual({
      n: 2,
      plan: user.plan,
      home: { city: "Bergen", zip: "0150" },
    });
    await write(all, (now) => ({ ...now, plan: undefined }));
    expect(await stored(all)).toEqual({ n: 2, home: { city: "Bergen", zip: "0150" } });
  });
});

describe("fields that the schema strips", () => {
  it("are replaced by a put that follows no read, or a delete", async () => {
    const all = await older(zodUser, user);
    const fresh = { n: 0, home: { city: "Rome" } };
    await transact(client, async (tx) => {
      await all.in(tx).get("a");
      all.in(tx).delete("a");
      await all.in(tx).put("a", fresh);
    });
    expect(await stored(all)).toEqual(fresh);
    const other = await older(zodUser, user);
    await other.put("a", fresh);
    expect(await stored(other)).toEqual(fresh);
  });

  it("move with a record to another key, but not to another prefix", async () => {
    const [all, elsewhere] = [await older(zodUser, user), await older(zodUser, user)];
    await transact(client, async (tx) => {
      const read = await all.in(tx).get("a");
      await all.in(tx).put("b", read);
      await elsewhere.in(tx).put("b", read);
    });
    expect([await stored(all, "b"), await stored(elsewhere, "b")]).toEqual([
      user,
      zodUser.parse(user),
    ]);
  });

  it("are not stored if the updater adds them, and do not pass to an object with another id", async () => {
    const schema = z.object({ owner: z.object({ id: z.number() }) });
    const change = () => ({ owner: { id: 2 }, password: "secret" });
    expect(await updated(schema, { owner: { id: 1, mail: "a@b" } }, change)).toEqual({
      owner: { id: 2 },
    });
  });

  it("do not include a field that the schema renames", async () => {
    const schema = z
      .object({ nick_name: z.string().optional(), at_home: z.object({ city: z.string() }) })
      .transform(({ nick_name, at_home }) => ({ nick: nick_name, home: at_home }));
    const newer = { nick_name: "A", plan: 1, at_home: user.home };
    const result = await updated(schema, newer, ({ home }) => ({ at_home: home }));
    expect(result).toEqual({ plan: 1, at_home: user.home });
  });

  it("are kept by a schema whose output differs on each read", async () => {
    const schema = z.object({ n: z.number() }).transform(({ n }) => ({ n, read: count++ }));
    expect(await updated(schema, { n: 1, plan: 1 }, () => ({ n: 2 }))).toEqual({ n: 2, plan: 1 });
  });

  it("may be named __proto__", async () => {
    const newer = JSON.parse('{"n":1,"__proto__":{"admin":true}}');
    const result = await updated(z.object({ n: z.number() }), newer, () => ({ n: 2 }));
    expect(JSON.stringify(result)).toBe('{"n":2,"__proto__":{"admin":true}}');
  });
});

describe("array items", () => {
  const item = z.object({ id: z.number().optional(), sku: z.string().optional(), n: z.number() });
  const items = z.array(item);

  it("keep their own fields when they are edited, removed, added and reordered", async () => {
    vi.spyOn(process, "emitWarning").mockReturnValue();
    const fate = fc.record({
      kind: fc.constantFrom("same", "edited", "removed"),
      rank: fc.nat(9),
      isExtended: fc.boolean(),
    });
    const by = fc.constantFrom("id", "sku", "identity");
    const property = fc.property(fc.array(fate), by, async (fates, by) => {
      const newer = fates.map(({ isExtended }, at) => ({
        ...(by === "id" && { id: at }),
        ...(by === "sku" && { sku: `sku ${at}` }),
        n: 0,
        ...(isExtended && { color: `color ${at}` }),
      }));
      const edit = (one: Json) => Object.assign(by === "identity" ? one : { ...one }, { n: 1 });
      const change = (list: Json[]) => [
        ...fates
          .map(({ kind, rank }, at) => ({ kind, rank, one: list[at] }))
          .filter(({ kind }) => kind !== "removed")
          .sort((a, b) => a.rank - b.rank)
          .map(({ kind, one }) => (kind === "edited" ? edit(one) : one)),
        ...(by === "id" ? [{ id: -1, n: 0 }] : []),
      ];
      expect(await updated(items, newer, change)).toEqual(change(newer));
    });
    await fc.assert(property, { numRuns: repeats(100) });
  });

  const numbered = [1, 2, 3].map((n) => ({ n, color: `color ${n}` }));
  const tenfold = ({ n }: Json) => ({ n: n * 10 });

  it("are recognized by their numbers, or else by their position", async () => {
    const copies = await updated(items, numbered, (list) => structuredClone(list).slice(1));
    expect(copies).toEqual(numbered.slice(1));
    const edited = await updated(items, numbered, (list) => list.map(tenfold));
    expect(edited).toEqual(numbered.map((one) => ({ ...one, ...tenfold(one) })));
  });

  const withoutAdmin = (list: Json[]) => list.map(({ isAdmin: _, ...rest }) => rest);
  /** Puts `next` in the place of the administrator `first`, and returns what is stored there. */
  async function inPlaceOf(first: Json, next: Json, others: Json[]): Promise<Json> {
    const list = [{ ...first, isAdmin: true }, ...others];
    const change = ([, ...rest]: Json[]) => [next, ...structuredClone(rest)];
    return (await updated(withoutAdmin, list, change))[0];
  }

  it.each([
    [{ name: "ann" }, { name: "carl" }, { name: "bob" }],
    [{ who: "ann" }, { who: "carl" }, { who: "bob" }],
    [{ seat: 1 }, { seat: 3 }, { seat: 2 }],
    [
      { name: "ann", role: "owner" },
      { name: "carl", role: "owner" },
      { name: "bob", role: "guest" },
    ],
    [
      { who: "ann", role: "owner" },
      { who: "carl", role: "owner" },
      { who: "bob", role: "guest" },
    ],
    [
      { who: "ann", city: "Oslo" },
      { who: "carl", city: "Oslo" },
      { who: "bob", city: "Rome" },
    ],
    [
      { name: "ann", teamId: 1 },
      { name: "carl", teamId: 1 },
      { name: "bob", teamId: 2 },
    ],
    [
      { userId: 1, role: "owner" },
      { userId: 3, role: "owner" },
      { userId: 2, role: "guest" },
    ],
    [
      { ownerId: 1, plan: "pro" },
      { ownerId: 3, plan: "pro" },
      { ownerId: 2, plan: "free" },
    ],
    [
      { _id: 1, name: "ann" },
      { _id: 3, name: "ann" },
      { _id: 2, name: "bob" },
    ],
    [
      { user: { id: 1 }, n: 1 },
      { user: { id: 3 }, n: 1 },
      { user: { id: 2 }, n: 2 },
    ],
    [
      { firstName: "a", lastName: "x" },
      { firstName: "c", lastName: "x" },
      { firstName: "b", lastName: "y" },
    ],
  ])("%j passes no field to %j, which replaces it", async (first, next, other) => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    expect(await inPlaceOf(first, next, [other])).toEqual(next);
    expect(await inPlaceOf(first, next, [])).toEqual(next);
    expect(warn).toHaveBeenCalledTimes(2);
  });

  it.each([
    [
      { id: 1, name: "ann" },
      { id: 1, name: "Ann" },
      { id: 2, name: "bob" },
    ],
    [
      { _id: 1, name: "ann" },
      { _id: 1, name: "Ann" },
      { _id: 2, name: "bob" },
    ],
    [
      { userId: 1, name: "ann" },
      { userId: 1, name: "Ann" },
      { userId: 2, name: "bob" },
    ],
    [
      { name: "ann", email: "a@x" },
      { name: "Ann", email: "a@x" },
      { name: "bob", email: "b@x" },
    ],
    [
      { name: "ann", note: "a" },
      { name: "ann", note: "b" },
      { name: "bob", note: "a" },
    ],
    [
      { title: "a", ownerId: 1 },
      { title: "a", ownerId: 2 },
      { title: "b", ownerId: 2 },
    ],
    [
      { productId: 1, note: "a" },
      { productId: 1, note: "b" },
      { productId: 2, note: "a" },
    ],
    [
      { zone: "a", status: "up" },
      { zone: "a", status: "down" },
      { zone: "b", status: "up" },
    ],
    [
      { type: "sms", on: true },
      { type: "sms", on: false },
      { type: "mail", on: true },
    ],
    [
      { year: 2020, total: 1 },
      { year: 2020, total: 2 },
      { year: 2021, total: 1 },
    ],
    [
      { user: { id: 1 }, n: 1 },
      { user: { id: 1 }, n: 2 },
      { user: { id: 2 }, n: 1 },
    ],
    [{ tags: ["a", "b"] }, { tags: ["a", "b", "c"] }, { tags: ["d"] }],
    [{ on: true }, { on: false }, { on: true }],
  ])("%j keeps its fields when it is edited to %j", async (first, next, other) => {
    expect(await inPlaceOf(first, next, [other])).toEqual({ ...next, isAdmin: true });
    expect(await inPlaceOf(first, next, [])).toEqual({ ...next, isAdmin: true });
  });

  it("keep their fields if the schema rewrites their names", async () => {
    const shouting = z.array(z.object({ name: z.string().toUpperCase() }));
    const result = await updated(shouting, [{ name: "ann", isAdmin: true }], (list) => list);
    expect(result).toEqual([{ name: "ANN", isAdmin: true }]);
  });

  it("follow a schema that sorts them", async () => {
    const sorted = items.transform((list) => list.sort((a, b) => a.n - b.n));
    const result = await updated(sorted, numbered, (list) => list.reverse());
    expect(result).toEqual(numbered);
  });

  it("do not pass their fields to a new item in a second put", async () => {
    vi.spyOn(process, "emitWarning").mockReturnValue();
    const all = await older(items, numbered);
    await transact(client, async (tx) => {
      const [a, b, c] = await all.in(tx).get("a");
      await all.in(tx).put("a", [a, b, c]);
      await all.in(tx).put("a", [c, { n: 9 }, b]);
    });
    expect(await stored(all)).toEqual([numbered[2], { n: 9 }, numbered[1]]);
  });

  it("cause one warning if they cannot be recognized", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    const all = await older(items, numbered);
    await all.update("a", (list) => list.slice(1));
    expect(warn).not.toHaveBeenCalled();
    await all.update("a", ([first, ...rest]) => [tenfold(first), ...rest, { n: 7 }]);
    await all.update("a", (list) => list.slice(1).map(tenfold));
    expect(warn.mock.calls).toEqual([
      [expect.stringContaining("give each an id"), { code: "D_ENGINE_RECORDS" }],
    ]);
  });
});
