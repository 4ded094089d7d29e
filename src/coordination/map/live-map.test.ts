import { beforeEach, describe, expect, it } from "vitest";
import { type BedClient, follow, StoreBed } from "../../../test/coordination/bed/index.ts";
import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Codec } from "./codec.ts";
import type { LiveMap } from "./live-map.ts";
import { map } from "./map.ts";
import type { InvalidEntry } from "./map-options.ts";

let bed: StoreBed;
let client: BedClient;
let other: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  client = bed.client();
  other = bed.client();
});

const isNumber = (value: unknown): number => {
  if (typeof value === "number") return value;
  throw new TypeError(`${typeof value} is not a number`);
};

async function ready<T>(live: LiveMap<T>): Promise<LiveMap<T>> {
  await bed.clock.advance(10);
  expect(live.state).toBe("live");
  return live;
}

/** Advances the clock until the promise settles. */
async function done<T>(promise: Promise<T>): Promise<T> {
  const followed = follow(promise);
  await bed.clock.advanceUntil(() => followed.isSettled, 20_000);
  return await promise;
}

async function failure(promise: Promise<unknown>): Promise<EngineError> {
  const followed = follow(promise);
  await bed.clock.advanceUntil(() => followed.isSettled, 20_000);
  expect(followed.error).toBeInstanceOf(Error);
  return followed.error as EngineError;
}

/** Compacts away the events that the client's watches have missed. */
function loseHistory(): void {
  bed.compact(bed.machine.revision);
  client.breakWatches(new EngineError("COMPACTED", "the history does not reach back"));
  client.heal();
}

describe("a live map", () => {
  it("loads existing keys and then reflects writes from all clients", async () => {
    await done(other.put("n/b", "2"));
    await done(other.put("n/a", "1"));
    await done(other.put("m/x", "0"));
    const numbers = map<number>(client, "n/");
    expect(await done(numbers.ready())).toBe(3);
    expect([...numbers]).toEqual([
      ["a", 1],
      ["b", 2],
    ]);
    await done(other.put("n/c", "3"));
    await done(other.delete("n/a"));
    await bed.clock.advance(10);
    expect(numbers.keys()).toEqual(["b", "c"]);
    expect(numbers.has("a")).toBe(false);
    expect(numbers.get("c")).toBe(3);
    expect(numbers.size).toBe(2);
    expect(numbers.revision).toBe(5);
  });

  it("throws on reads before it is ready and after it is closed", async () => {
    const numbers = map<number>(client, "n/");
    expect(() => numbers.get("a")).toThrow(/await ready\(\)/);
    await ready(numbers);
    await numbers.close();
    await numbers.close();
    expect(() => numbers.size).toThrow(/closed/);
    expect(isEngineError(await failure(numbers.set("a", 1)), "CLOSED")).toBe(true);
    expect(client.watches).toBe(0);
  });

  it("shows its own write by the time the write resolves", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    expect(await done(numbers.set("a", 1))).toBe(1);
    expect(numbers.get("a")).toBe(1);
    expect(await done(numbers.delete("a"))).toBe(true);
    expect(numbers.has("a")).toBe(false);
    expect(await done(numbers.delete("a"))).toBe(false);
  });

  it("does not wait for its own write to appear when the visible option is false", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    client.breakWatches(new EngineError("CLUSTER_UNAVAILABLE", "no node for watches"));
    const put = follow(numbers.set("a", 1, { visible: false }));
    await bed.clock.advance(2);
    expect(put.value).toBe(1);
    expect(numbers.has("a")).toBe(false);
  });

  it("resolves a delete when another client has already deleted the key", async () => {
    await done(other.put("n/a", "1"));
    const numbers = await ready(map<number>(client, "n/"));
    void other.delete("n/a");
    for (let at = 0; at < 3; at += 1) void other.put("elsewhere", "x");
    await bed.clock.turn();
    expect(await done(numbers.delete("a"))).toBe(false);
    expect(numbers.has("a")).toBe(false);
    expect(bed.clock.nowMs()).toBeLessThan(1_100);
  });

  it("reports an unknown outcome when a committed write does not appear in the map in time", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    client.breakWatches(new EngineError("CLUSTER_UNAVAILABLE", "no node for watches"));
    const error = await failure(numbers.set("a", 1, { timeoutMs: 20 }));
    expect(error).toMatchObject({ code: "OUTCOME_UNKNOWN", outcome: "unknown" });
    expect(bed.keys()).toEqual(["n/a"]);
  });

  it("rejects a pending at() with the abort reason", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    const controller = new AbortController();
    const waiting = failure(numbers.at(7, { signal: controller.signal }));
    controller.abort(new Error("enough"));
    expect((await waiting).message).toBe("enough");
  });

  it("closes when its signal aborts", async () => {
    const controller = new AbortController();
    const numbers = await ready(map<number>(client, "n/", { signal: controller.signal }));
    controller.abort(new Error("shut down"));
    expect(() => numbers.get("a")).toThrow("shut down");
    expect(client.watches).toBe(0);
    expect(() => map(client, "n/", { signal: controller.signal })).toThrow("shut down");
  });

  it("keeps the last valid value and reports a new value that fails validation", async () => {
    const told: InvalidEntry[] = [];
    const onInvalid = (entry: InvalidEntry) => {
      told.push(entry);
      throw new Error("of the handler");
    };
    const numbers = await ready(map<number>(client, "n/", { check: isNumber, onInvalid }));
    await done(numbers.set("a", 1));
    await done(other.put("n/a", '"one"'));
    await done(other.put("n/b", "{"));
    await bed.clock.advance(10);
    expect(numbers.entries()).toEqual([["a", 1]]);
    expect(told.map(({ key, revision }) => [key, revision])).toEqual([
      ["a", 2],
      ["b", 3],
    ]);
    expect([...numbers.invalid.keys()]).toEqual(["a", "b"]);
    expect(numbers.revision).toBe(3);
    await done(numbers.set("a", 5));
    expect(numbers.get("a")).toBe(5);
    expect(numbers.invalid.has("a")).toBe(false);
  });

  it("drops the old value of a key that was deleted and recreated with an invalid value", async () => {
    await done(other.put("n/a", "1"));
    const numbers = await ready(map<number>(client, "n/", { check: isNumber }));
    client.cut();
    await done(other.delete("n/a"));
    await done(other.put("n/a", '"bad"'));
    await done(other.put("n/z", "1"));
    loseHistory();
    await bed.clock.advance(1_000);
    expect(numbers.entries()).toEqual([["z", 1]]);
  });

  it("rejects an invalid value before sending it", async () => {
    const numbers = await ready(map<unknown>(client, "n/", { check: { parse: isNumber } }));
    for (const bad of ["1", undefined, () => 1, 1n]) {
      const error = await failure(numbers.set("a", bad));
      expect(isEngineError(error, "INVALID_REQUEST")).toBe(true);
    }
    expect(bed.keys()).toEqual([]);
  });

  it("supports a custom codec", async () => {
    const plain: Codec = {
      encode: (value) => String(value),
      decode: (bytes) => Buffer.from(bytes).toString(),
    };
    const texts = await ready(map<string>(client, "t/", { codec: plain }));
    await done(texts.set("ä", "ö"));
    expect(texts.get("ä")).toBe("ö");
    expect(await done(other.getString("t/ä"))).toBe("ö");
  });

  it("reports a key that is not valid UTF-8 and shows the other keys", async () => {
    const told: string[] = [];
    const onInvalid = ({ key }: InvalidEntry) => told.push(key);
    await done(other.put(Uint8Array.of(0x6e, 0x2f, 0xff), "1"));
    await done(other.put("n/a", "1"));
    const numbers = await ready(map<number>(client, "n/", { onInvalid }));
    expect(numbers.keys()).toEqual(["a"]);
    expect(told).toEqual(["\ufffd"]);
  });

  it("is stale while the store is unreachable and live again afterward", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    await done(numbers.set("a", 1));
    client.cut();
    client.breakWatches(new EngineError("CLUSTER_UNAVAILABLE", "no node answers"));
    await bed.clock.advance(100);
    expect(numbers.state).toBe("stale");
    expect(numbers.get("a")).toBe(1);
    await done(other.put("n/a", "2"));
    client.heal();
    await bed.clock.advance(6_000);
    expect(numbers.state).toBe("live");
    expect(numbers.get("a")).toBe(2);
  });

  it("reloads atomically when the history has been compacted", async () => {
    await done(other.put("n/a", "1"));
    await done(other.put("n/b", "1"));
    const numbers = await ready(map<number>(client, "n/"));
    const changes = numbers.changes();
    client.cut();
    await done(other.put("n/a", "2"));
    await done(other.delete("n/b"));
    await done(other.put("n/c", "2"));
    loseHistory();
    const next = await done(changes.next());
    expect(next.value).toEqual({
      revision: 5,
      changes: [
        { kind: "set", key: "a", value: 2, previous: 1 },
        { kind: "set", key: "c", value: 2, previous: undefined },
        { kind: "delete", key: "b", previous: 1 },
      ],
    });
  });

  it("fails with a clear error when its size limits are exceeded", async () => {
    const small = await ready(map<number>(client, "n/", { entriesMax: 2 }));
    await done(small.set("a", 1));
    await done(small.set("b", 1));
    const reader = small.changes();
    await done(other.put("n/c", "1"));
    await bed.clock.advance(10);
    expect(small.state).toBe("failed");
    expect(() => small.get("a")).toThrow(/entriesMax = 2/);
    expect(isEngineError(await failure(reader.next()), "RATE_LIMITED")).toBe(true);
    const again = map<number>(client, "n/", { entriesMax: 2 });
    expect(isEngineError(await failure(again.ready()), "RATE_LIMITED")).toBe(true);
    const narrow = map<number>(client, "n/", { bytesMax: 11 });
    expect((await failure(narrow.ready())).message).toMatch(/12 bytes .* bytesMax = 11/);
  });

  it.each([{ entriesMax: 2 }, { bytesMax: 10 }])(
    "recovers once it is within %j again, with the changes that it has missed",
    async (limit) => {
      const small = await ready(map<number>(client, "n/", limit));
      await done(small.set("a", 1));
      await done(small.set("b", 1));
      const put = (key: string) => ({ kind: "put", key, value: "2" }) as const;
      await done(other.txn().then(put("n/a"), put("n/c")).commit());
      const late = map<number>(other, "n/", limit);
      await bed.clock.advance(60_000);
      expect([small.state, late.state]).toEqual(["failed", "failed"]);
      expect(() => small.get("a")).toThrow(expect.objectContaining({ code: "RATE_LIMITED" }));
      await done(small.delete("b"));
      await bed.clock.advance(6_000);
      for (const one of [small, late]) {
        expect([one.state, Object.fromEntries(one)]).toEqual(["live", { a: 2, c: 2 }]);
      }
      const reader = small.changes();
      await done(small.set("a", 3));
      expect((await done(reader.next())).value?.changes).toMatchObject([{ key: "a", value: 3 }]);
    },
  );

  it("recovers when a value shrinks, and stops checking when it is closed", async () => {
    await done(other.put("n/a", "123456789"));
    const open = () => map<number>(client, "n/", { bytesMax: 10 });
    const [kept, closed] = [open(), open()];
    await bed.clock.advance(20_000);
    await closed.close();
    await done(other.put("n/a", "1"));
    await bed.clock.advance(6_000);
    expect([kept.get("a"), closed.state, client.watches]).toEqual([1, "closed", 1]);
  });

  it("refuses a set beyond its limits without storing it, even if processes race", async () => {
    const open = (by: BedClient) => ready(map<string>(by, "n/", { entriesMax: 2, bytesMax: 40 }));
    const [mine, theirs] = [await open(client), await open(other)];
    await done(mine.set("a", "1"));
    const results = await done(Promise.allSettled([mine.set("b", "1"), theirs.set("c", "1")]));
    expect(results.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    const refused = { code: "RATE_LIMITED", outcome: "rejected" };
    expect(await failure(mine.set("d", "1"))).toMatchObject(refused);
    expect(await failure(mine.set("a", "x".repeat(40)))).toMatchObject(refused);
    await done(mine.set("a", "2"));
    await bed.clock.advance(10);
    expect([mine.state, theirs.state, theirs.size, theirs.get("a")]).toEqual([
      "live",
      "live",
      2,
      "2",
    ]);
  });

  it("fails when the client closes", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    const reader = follow(numbers.changes().next());
    await client.close();
    await bed.clock.advance(10);
    expect(numbers.state).toBe("failed");
    expect(isEngineError(reader.error, "CLOSED")).toBe(true);
  });

  it.each([
    { name: "an empty prefix", make: () => map(client, "") },
    { name: "a prefix that is not a string", make: () => map(client, Uint8Array.of(1) as never) },
    { name: "an entriesMax of 0", make: () => map(client, "n/", { entriesMax: 0 }) },
    { name: "a fractional bytesMax", make: () => map(client, "n/", { bytesMax: 1.5 }) },
  ])("rejects $name", ({ make }) => {
    expect(make).toThrow(expect.objectContaining({ code: "INVALID_REQUEST" }));
    expect(client.watches).toBe(0);
  });
});

describe("LiveMap.changes", () => {
  it("yields the initial state if called before the map is ready, and then each change", async () => {
    await done(other.put("n/a", "1"));
    const numbers = map<number>(client, "n/");
    const reader = numbers.changes();
    const first = await done(reader.next());
    expect(first.value?.changes).toEqual([
      { kind: "set", key: "a", value: 1, previous: undefined },
    ]);
    await done(other.delete("n/a"));
    const second = await done(reader.next());
    expect(second.value?.changes).toEqual([{ kind: "delete", key: "a", previous: 1 }]);
  });

  it("coalesces changes per key for a slow consumer", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    await done(numbers.set("a", 1));
    const reader = numbers.changes();
    await done(numbers.set("a", 2));
    await done(numbers.set("b", 1));
    await done(numbers.delete("b"));
    await done(numbers.set("a", 3));
    expect((await done(reader.next())).value).toEqual({
      revision: 5,
      changes: [{ kind: "set", key: "a", value: 3, previous: 1 }],
    });
  });

  it("ends on break, on abort and when the map closes", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    const controller = new AbortController();
    const aborted = failure(numbers.changes({ signal: controller.signal }).next());
    controller.abort(new Error("enough"));
    expect((await aborted).message).toBe("enough");
    const left = numbers.changes();
    const pending = follow(left.next());
    await left.return?.();
    await bed.clock.turn();
    expect(pending.value).toEqual({ done: true, value: undefined });
    const ended = follow(numbers.changes().next());
    await numbers.close();
    await bed.clock.turn();
    expect(ended.value).toEqual({ done: true, value: undefined });
  });

  it("allows only one consumer", async () => {
    const numbers = await ready(map<number>(client, "n/"));
    const reader = numbers.changes();
    void follow(reader.next());
    await expect(reader.next()).rejects.toThrow(/one consumer/);
    reader[Symbol.asyncIterator]();
    expect(() => reader[Symbol.asyncIterator]()).toThrow(/one consumer/);
  });
});
