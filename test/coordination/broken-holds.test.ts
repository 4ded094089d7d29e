import { beforeEach, describe, expect, it } from "vitest";
import {
  acquireLock,
  elect,
  type Held,
  runAsLeader,
  semaphore,
  withLock,
} from "../../src/coordination/index.ts";
import { timeOfId } from "../../src/coordination/ownership/shared-lease.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let holder: BedClient;
let operator: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  [holder, operator] = [bed.client(), bed.client()];
});

/** So long that no renewal reveals the loss. */
const options = { ttlMs: 600_000 };
const lockLost = { code: "LOCK_LOST" };

async function settled<T>(promise: Promise<T>): Promise<T> {
  const outcome = follow(promise);
  await bed.clock.advanceUntil(() => outcome.isSettled);
  return await promise;
}

const keyOf = (name: string) =>
  bed.keys("_coordination/").find((key) => key.includes(`/${name}/queue/`))!;
const leaseOf = async (key: string) => (await settled(operator.range(key))).entries[0]!.lease;
const reads = () => holder.calls.filter((kind) => kind === "leaseTimeToLive").length;

describe("a hold that someone else breaks", () => {
  const kinds = [
    { kind: "lock", take: () => acquireLock(holder, "x", options) },
    { kind: "leadership", take: () => elect(holder, "x", options) },
    { kind: "permit", take: () => semaphore(holder, "x", 2).tryAcquire(options) },
  ];
  const breaks = [
    { how: "its key is deleted", act: (key: string) => operator.delete(key) },
    { how: "its key is overwritten", act: (key: string) => operator.put(key, "") },
    {
      how: "its lease is revoked",
      act: (_: string, id: number) => operator.execute({ kind: "leaseRevoke", id }),
    },
  ];
  const cases = kinds.flatMap((kind) => breaks.map((one) => ({ ...kind, ...one })));

  it.each(cases)("aborts the signal of a $kind within two seconds when $how", async (one) => {
    for (const ageMs of [0, 490, 510, 1_010, 1_990, 2_010]) {
      const hold = (await settled<Held | undefined>(one.take()))!;
      const [key, lease] = [keyOf("x"), await leaseOf(keyOf("x"))];
      await bed.clock.advance(ageMs);
      expect(hold.isHeld).toBe(true);
      await settled<unknown>(one.act(key, lease));
      await bed.clock.advance(1_600);
      expect([hold.isHeld, hold.signal.reason]).toMatchObject([false, lockLost]);
      await settled(operator.delete(key));
    }
  });

  it("leaves the holder's other locks alone, however many there are", async () => {
    const names = Array.from({ length: 450 }, (_, at) => `n${at}`);
    const locks = await settled(
      Promise.all(names.map((name) => acquireLock(holder, name, options))),
    );
    await settled(Promise.all(["n7", "n449"].map((name) => operator.delete(keyOf(name)))));
    await bed.clock.advance(1_600);
    expect(locks.filter(({ isHeld }) => !isHeld).map(({ name }) => name)).toEqual(["n7", "n449"]);
    // The locks need two leases.
    expect([reads(), holder.watches]).toEqual([2, 0]);
  });

  it("makes a leader a candidate again", async () => {
    const leading = new Set<number>();
    for (const client of [holder, operator]) {
      const work = async ({ signal }: Held) => {
        leading.add(client.id);
        await new Promise((done) => signal.addEventListener("abort", done));
        leading.delete(client.id);
      };
      follow(runAsLeader(client, "x", work, options));
      await bed.clock.advance(20);
    }
    await settled(operator.delete(keyOf("x")));
    await bed.clock.advance(2_000);
    expect([...leading]).toEqual([operator.id]);
    expect(bed.keys("_coordination/election/x/queue/")).toHaveLength(2);
  });

  it.each([0, 1])(
    "fails a withLock that ends before any check, with %i waiters",
    async (waiters) => {
      const work = async () => {
        if (waiters > 0) follow(acquireLock(holder, "x", options));
        await operator.get("wait for the waiter");
        await operator.get("to find its predecessor");
        await operator.delete(keyOf("x"));
      };
      await expect(settled(withLock(holder, "x", work, options))).rejects.toMatchObject(lockLost);
      expect(reads()).toBe(0);
    },
  );

  it("is noticed once the store responds again", async () => {
    const lock = await settled(acquireLock(holder, "x", options));
    holder.cut();
    await settled(operator.delete(keyOf("x")));
    await bed.clock.advance(10_000);
    expect(lock.isHeld).toBe(true);
    holder.heal();
    await bed.clock.advance(3_100);
    expect(lock.isHeld).toBe(false);
  });
});

describe("an intact hold", () => {
  const pause = (ms: number) => new Promise<void>((done) => void holder.clock.setTimer(ms, done));

  it("costs no request if it is shorter than half a second", async () => {
    for (let count = 0; count < 10; count++) await settled(withLock(holder, "x", () => pause(480)));
    await bed.clock.advance(2_000);
    expect(holder.calls.filter((kind) => !kind.startsWith("lease"))).toHaveLength(20);
    expect([reads(), holder.watches]).toEqual([0, 0]);
  });

  it("costs one read per second, and none after its release", async () => {
    await settled(withLock(holder, "x", () => pause(10_100), options));
    await bed.clock.advance(10_000);
    expect(reads()).toBe(10);
  });

  it("is not judged by a read that was served before it began", async () => {
    await settled(acquireLock(holder, "x", options));
    holder.fate = (kind) => ({ thereMs: 1, backMs: kind === "leaseTimeToLive" ? 1_500 : 1 });
    await bed.clock.advance(1_010);
    const later = await settled(acquireLock(holder, "y", options));
    await bed.clock.advance(5_000);
    expect(later.isHeld).toBe(true);
  });

  it("does not fail a withLock whose first release was applied but not acknowledged", async () => {
    let deletes = 0;
    holder.fate = (kind) => ({
      thereMs: 1,
      backMs: kind === "delete" && !deletes++ ? undefined : 1,
    });
    expect([await settled(withLock(holder, "x", () => 7)), deletes]).toEqual([7, 2]);
  });

  it("records when it began only if it had to wait, and deletes the record with its key", async () => {
    const askedMs = bed.clock.wallMs();
    const first = await settled(acquireLock(operator, "x", options));
    expect(timeOfId(keyOf("x"))! - askedMs).toBeLessThan(5);
    const waiting = follow(acquireLock(holder, "x", options));
    await bed.clock.advance(3_000);
    expect(bed.keys("_coordination/lock/x/since/")).toEqual([]);

    const releasedMs = bed.clock.wallMs();
    await settled(first.release());
    await bed.clock.advance(1_600);
    const key = `_coordination/lock/x/since/${waiting.value!.token}`;
    const sinceMs = Number(await settled(operator.getString(key)));
    expect(Math.abs(sinceMs - releasedMs)).toBeLessThan(20);
    await settled(waiting.value!.release());
    expect(bed.keys()).toEqual([]);
  });
});
