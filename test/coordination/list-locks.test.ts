import { beforeEach, describe, expect, it } from "vitest";
import {
  acquireLock,
  breakLock,
  elect,
  listLocks,
  semaphore,
} from "../../src/coordination/index.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let client: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  client = bed.client();
});

async function settled<T>(promise: Promise<T>): Promise<T> {
  follow(promise);
  await bed.clock.advance(100);
  return await promise;
}

describe("listLocks", () => {
  it("calls a lock stuck once it has been held for a minute while others wait", async () => {
    await settled(acquireLock(client, "alone"));
    for (const one of [client, bed.client()]) {
      follow(acquireLock(one, "wanted"));
      follow(elect(one, "leader"));
      await bed.clock.advance(100);
    }
    const stuck = async () => (await settled(listLocks(client))).locks.filter((one) => one.isStuck);
    await bed.clock.advance(59_000);
    expect(await stuck()).toEqual([]);
    await bed.clock.advance(1_000);
    const holder = { elapsedMs: expect.closeTo(60_300, -3), remainingMs: expect.any(Number) };
    expect(await stuck()).toMatchObject([{ name: "wanted", holders: [holder], waiters: [{}] }]);
  });

  it("refuses a prefix that is not valid Unicode", async () => {
    await expect(listLocks(client, { prefix: "\ud800" })).rejects.toThrow("unpaired surrogate");
  });
});

describe("breakLock", () => {
  it("removes only the holder with the token, and never a waiter or a later holder", async () => {
    const { token } = await settled(acquireLock(client, "a"));
    const next = follow(acquireLock(bed.client(), "a"));
    await bed.clock.advance(100);
    const waiter = (await settled(listLocks(client))).locks[0]!.waiters[0]!;
    expect(await settled(breakLock(client, "a", { token: waiter.token }))).toBeUndefined();
    const both = [1, 2].map(() => breakLock(client, "a", { token }));
    expect(await settled(Promise.all(both))).toMatchObject([{ holder: { token } }, undefined]);
    expect(await settled(breakLock(client, "a", { token }))).toBeUndefined();
    await bed.clock.advance(5_000);
    expect(next.value?.isHeld).toBe(true);
  });

  it("leaves a lock alone whose name only starts with the given one", async () => {
    for (const name of ["ab", "a/b"]) await settled(acquireLock(client, name));
    expect(await settled(breakLock(client, "a"))).toBeUndefined();
    expect((await settled(listLocks(client))).locks).toHaveLength(2);
  });

  it("refuses to choose among several holders", async () => {
    const permits = semaphore(client, "a", 2);
    await settled(Promise.all([permits.tryAcquire(), permits.tryAcquire()]));
    await expect(settled(breakLock(client, "a"))).rejects.toThrow("2 holders match");
  });
});
