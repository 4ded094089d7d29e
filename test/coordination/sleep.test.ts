import { beforeEach, describe, expect, it } from "vitest";
import type { Lease } from "../../src/client/index.ts";
import { type Lock, tryLock } from "../../src/coordination/index.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

/**
 * While a machine is suspended, its monotonic clock and timers stop, but cluster time keeps
 * running.
 */

let bed: StoreBed;
let sleeper: BedClient;
let other: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  [sleeper, other] = [bed.client(), bed.client()];
});

async function locked(client: BedClient): Promise<Lock | undefined> {
  const taken = follow(tryLock(client, "x", { ttlMs: 10_000 }));
  await bed.clock.advance(20);
  return taken.value;
}

describe("a client on a machine that wakes from sleep", () => {
  it("reports the lock as not held before any timer fires", async () => {
    const lock = (await locked(sleeper))!;
    await bed.clock.advance(1_000);
    sleeper.clock.sleep();
    await bed.clock.advance(10_000);
    expect((await locked(other))?.isHeld).toBe(true);
    sleeper.clock.wake();
    expect([lock.isHeld, lock.signal.aborted]).toEqual([false, false]);
    expect(() => lock.assertHeld()).toThrow("was not renewed in time");
    expect(lock.signal.aborted).toBe(true);
  });

  it("aborts an idle holder's signal promptly", async () => {
    const lock = (await locked(sleeper))!;
    sleeper.clock.sleep();
    await bed.clock.advance(9_500);
    sleeper.clock.wake();
    await bed.clock.advance(300);
    expect(lock.signal.aborted).toBe(true);
  });

  it("immediately renews leases and sessions that are still alive", async () => {
    const granted = follow(sleeper.grantLease(9_000));
    const opened = follow(sleeper.openSession({ ttlMs: 9_000 }));
    await bed.clock.advance(1_000);
    sleeper.clock.sleep();
    await bed.clock.advance(6_200);
    sleeper.clock.wake();
    await bed.clock.advance(2_900);
    expect(granted.value?.isHeld).toBe(true);
    expect([opened.value?.expired.aborted, bed.machine.leaseCount]).toEqual([false, 2]);
  });

  it("does not trust a lease grant that was in flight during the sleep", async () => {
    const granted = follow<Lease>(sleeper.grantLease(9_000));
    await bed.clock.advance(1.5);
    sleeper.clock.sleep();
    await bed.clock.advance(8_500);
    sleeper.clock.wake();
    await bed.clock.advance(20);
    expect(granted.value?.isHeld).toBe(false);
  });
});

it("neither ends nor extends a lock when the wall clock is set back", async () => {
  const lock = (await locked(sleeper))!;
  bed.clock.setWall(-86_400_000);
  await bed.clock.advance(20_000);
  expect(lock.isHeld).toBe(true);
  sleeper.cut();
  bed.clock.setWall(-86_400_000);
  await bed.clock.advance(10_000);
  expect(lock.isHeld).toBe(false);
});
