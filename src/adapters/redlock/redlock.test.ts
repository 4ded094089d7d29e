import * as fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import {
  centuryMs,
  expectSameResults,
  minuteMs,
  operation,
} from "../../../test/adapters/differential.ts";
import { RedlockModel } from "../../../test/adapters/redlock-model.ts";
import { type BedClient, follow, StoreBed } from "../../../test/coordination/bed/index.ts";
import { ExecutionError, Redlock, ResourceLockedError } from "./index.ts";

let bed: StoreBed;
let a: BedClient;
let b: BedClient;
let redlock: Redlock;
let other: Redlock;
beforeEach(() => {
  bed = new StoreBed();
  [a, b] = [bed.client(), bed.client()];
  redlock = new Redlock([a]);
  other = new Redlock(b);
});

/** Advances the clock by `ms` and returns the state of the promise. */
async function within<T>(ms: number, promise: Promise<T>) {
  const followed = follow(promise);
  await bed.clock.advance(ms);
  return followed;
}

const storedValue = (resource: string) => {
  const [entry] = bed.machine.scanPrefix(Buffer.from(`redlock/${resource}`)).entries;
  return entry && Buffer.from(entry.value).toString();
};
const once = { retryCount: 0 };

/** Ported from redlock's own tests, minus the assertions that read from Redis. */
describe("the Redlock-compatible API", () => {
  it.each([
    { name: "one resource", resources: ["{redlock}a"] },
    { name: "several resources", resources: ["{redlock}a1", "{redlock}a2"] },
  ])("acquires, extends and releases a lock on $name", async ({ resources }) => {
    const duration = Math.floor(Number.MAX_SAFE_INTEGER / 10);
    const lock = (await within(10, redlock.acquire(resources, duration))).value!;
    expect(resources.map(storedValue)).toEqual(resources.map(() => lock.value));
    const extended = (await within(10, lock.extend(3 * duration))).value!;
    expect([extended.value, extended.resources]).toEqual([lock.value, resources]);
    expect(extended.expiration).toBeGreaterThan(2 * duration);
    const released = await within(10, extended.release());
    expect([released.error, bed.keys()]).toEqual([undefined, []]);
  });

  it("expires a lock after its duration", async () => {
    await within(10, redlock.acquire(["d"], 200));
    const next = await within(1_000, redlock.acquire(["d"], 200));
    expect(next.value?.resources).toEqual(["d"]);
  });

  it("locks out others from every resource and leaves no keys after a failed acquire", async () => {
    const lock = (await within(10, redlock.acquire(["b", "c"], 60_000))).value!;
    const { error } = await within(10, other.acquire(["c", "d"], 60_000, once));
    expect(error).toBeInstanceOf(ExecutionError);
    const [stats] = await Promise.all((error as ExecutionError).attempts);
    expect([...stats!.votesAgainst.values()]).toEqual([expect.any(ResourceLockedError)]);
    expect(stats).toMatchObject({ membershipSize: 1, quorumSize: 1, votesFor: new Set() });
    expect(bed.keys()).toEqual(["redlock/b", "redlock/c"]);
    expect(lock.expiration).toBeGreaterThan(bed.clock.wallMs());
  });

  it("extends the lock while a `using` routine runs, then releases it", async () => {
    let aborted: boolean | undefined;
    const used = follow(
      redlock.using(["x"], 500, { automaticExtensionThreshold: 200 }, async (signal) => {
        const value = storedValue("x");
        await new Promise<void>((resolve) => void a.clock.setTimer(3_000, resolve));
        aborted = signal.aborted;
        return value !== undefined && value === storedValue("x");
      }),
    );
    await bed.clock.advance(3_100);
    expect([used.value, aborted, bed.keys()]).toEqual([true, false, []]);
  });

  it("runs competing `using` routines one at a time", async () => {
    const log: string[] = [];
    const run = (lock: Redlock, client: BedClient, name: string) =>
      lock.using(["y"], 1_000, async () => {
        log.push(`${name} begins`);
        await new Promise<void>((resolve) => void client.clock.setTimer(900, resolve));
        log.push(`${name} ends`);
      });
    const both = Promise.all([run(redlock, a, "a"), run(other, b, "b")]);
    const done = await within(5_000, both);
    expect([done.isSettled, log]).toEqual([true, ["a begins", "a ends", "b begins", "b ends"]]);
  });
});

describe("Redlock", () => {
  it("does not deadlock when callers list resources in different orders", async () => {
    let [most, now, runs] = [0, 0, 0];
    const run = (lock: Redlock, resources: readonly string[]) =>
      lock.using(resources, 1_000, { retryCount: -1 }, async () => {
        now += 1;
        runs += 1;
        most = Math.max(most, now);
        await new Promise<void>((resolve) => void a.clock.setTimer(50, resolve));
        now -= 1;
      });
    const orders = [
      ["p", "q", "r"],
      ["r", "q", "p"],
      ["q", "r"],
      ["r", "q", "r"],
    ];
    const all = Promise.all(orders.flatMap((order) => [run(redlock, order), run(other, order)]));
    const done = await within(30_000, all);
    expect([done.isSettled, done.error, runs, most]).toEqual([true, undefined, 8, 1]);
  });

  it("counts a lock's duration from the request, so that it ends before another can begin", async () => {
    a.fate = () => ({ thereMs: 1, backMs: 1_500 });
    const slow = (await within(1_600, redlock.acquire(["a"], 2_000))).value!;
    const next = await within(
      1_000,
      other.acquire(["a"], 60_000, { retryDelay: 50, retryCount: 99 }),
    );
    expect(next.value?.token).toBeGreaterThan(slow.token);
    expect(slow.expiration).toBeLessThan(bed.clock.wallMs());
  });

  it("recognizes its own lock after a lost response", async () => {
    let losses = 0;
    a.fate = () => ({ thereMs: 1, backMs: losses++ < 1 ? undefined : 1 });
    const lock = (await within(10_000, redlock.acquire(["a"], 60_000))).value!;
    losses = 0;
    const released = await within(10_000, lock.release());
    expect([released.isSettled, released.error, bed.keys()]).toEqual([true, undefined, []]);
  });

  it("aborts the `using` signal and rejects before another client can get the lock", async () => {
    const options = { automaticExtensionThreshold: 500 };
    let abortedMs: number | undefined;
    const used = follow(
      redlock.using(["x"], 2_000, options, async (signal) => {
        signal.addEventListener("abort", () => {
          abortedMs = bed.clock.nowMs();
          expect(signal.error).toBeInstanceOf(ExecutionError);
        });
        await new Promise<void>((resolve) => void a.clock.setTimer(10_000, resolve));
      }),
    );
    await bed.clock.advance(10);
    a.cut();
    const next = follow(
      other.acquire(["x"], 60_000, { retryCount: -1, retryDelay: 1, retryJitter: 0 }),
    );
    await bed.clock.advance(1_900);
    expect([typeof abortedMs, next.isSettled]).toEqual(["undefined", false]);
    await bed.clock.advance(150);
    expect([typeof abortedMs, next.isSettled]).toEqual(["number", true]);
    a.heal();
    await bed.clock.advance(20_000);
    expect(used.error).toBeInstanceOf(ExecutionError);
  });

  it("aborts the signal soon after waking if the lock expired while the machine slept", async () => {
    let signal: AbortSignal | undefined;
    const used = follow(
      redlock.using(["x"], 5_000, async (given) => {
        signal = given;
        await new Promise<void>((resolve) => void a.clock.setTimer(3_000, resolve));
      }),
    );
    await bed.clock.advance(10);
    a.clock.sleep();
    await bed.clock.advance(20_000);
    a.clock.wake();
    await bed.clock.advance(300);
    expect(signal?.aborted).toBe(true);
    await bed.clock.advance(5_000);
    expect(used.error).toBeInstanceOf(ExecutionError);
  });

  it("rejects immediately when an expired lock is extended or released", async () => {
    const lock = (await within(10, redlock.acquire(["a"], 100))).value!;
    await bed.clock.advance(200);
    const taken = (await within(10, other.acquire(["a"], 60_000))).value!;
    const [extended, released] = [follow(lock.extend(100)), follow(lock.release())];
    await bed.clock.advance(10);
    expect([extended.error, released.error]).toEqual([
      expect.any(ExecutionError),
      expect.any(ExecutionError),
    ]);
    expect([storedValue("a"), taken.token > lock.token]).toEqual([taken.value, true]);
  });

  it("rethrows the routine's error and emits an error event for each failed attempt", async () => {
    const errors: Error[] = [];
    redlock.on("error", (error) => errors.push(error));
    const failed = await within(
      10,
      redlock.using(["a"], 1_000, () => Promise.reject(new Error("no"))),
    );
    expect(failed.error).toEqual(new Error("no"));
    await within(10, other.acquire(["a"], 60_000));
    await within(5_000, redlock.acquire(["a"], 1_000, { retryCount: 2 }));
    expect(errors).toEqual([1, 2, 3].map(() => expect.any(ResourceLockedError)));
  });

  it("does not retry an invalid request", async () => {
    const { error } = await within(10, redlock.acquire(["a".repeat(5_000)], 1_000));
    expect(error).toMatchObject({ cause: { code: "INVALID_REQUEST" } });
    expect((error as ExecutionError).attempts).toHaveLength(1);
  });

  it.each([
    { name: "a duration of 0", call: () => redlock.acquire(["a"], 0) },
    { name: "a fractional duration", call: () => redlock.acquire(["a"], 1.5) },
    {
      name: "a duration too short for automatic extension",
      call: () => redlock.using(["a"], 500, () => 1),
    },
    { name: "resources that are not an array", call: () => redlock.acquire("a" as never, 1_000) },
  ])("rejects $name", async ({ call }) => {
    await expect(call()).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(a.calls).toEqual([]);
  });
});

describe("Redlock after a late or lost response", () => {
  it("never starts a routine on a lock that has expired", async () => {
    a.fate = () => ({ thereMs: 1, backMs: 1_800 });
    let hasStarted = false;
    const used = follow(redlock.using(["x"], 700, once, () => (hasStarted = true)));
    await bed.clock.advance(1_000);
    const taken = (await within(10, other.acquire(["x"], 60_000))).value!;
    await bed.clock.advance(5_000);
    expect([hasStarted, storedValue("x")]).toEqual([false, taken.value]);
    expect(used.error).toBeInstanceOf(ExecutionError);
    expect(String(used.error)).toContain("the lock was valid for only 691 ms");
  });

  it("acquires the lock again, and then starts the routine", async () => {
    a.fate = () => ({ thereMs: 1, backMs: a.calls.length === 1 ? 1_800 : 1 });
    const used = await within(
      3_000,
      redlock.using(["x"], 700, (signal) => [signal.aborted, bed.keys()]),
    );
    expect(used.value).toEqual([false, ["redlock/x"]]);
  });

  it("frees the resources when it gives up", async () => {
    a.fate = () => ({ thereMs: 1, backMs: a.calls.length === 1 ? undefined : 1 });
    const { error } = await within(6_000, redlock.acquire(["x"], 60_000, once));
    expect([error, bed.keys()]).toMatchObject([{ cause: { outcome: "unknown" } }, []]);
  });

  it("reports the unknown outcome even if a later attempt is rejected", async () => {
    a.fate = () => ({ thereMs: 1, backMs: undefined });
    const acquired = follow(redlock.acquire(["x"], 60_000));
    await a.close();
    await bed.clock.advance(6_000);
    expect(acquired.error).toMatchObject({
      attempts: { length: 2 },
      cause: { outcome: "unknown" },
    });
  });
});

describe("Redlock and a model of redlock 5", () => {
  interface Subject {
    readonly redlock: Pick<RedlockModel, "acquire">;
    readonly locks: Awaited<ReturnType<RedlockModel["acquire"]>>[];
  }

  /** Waits for a call, and tells success, "busy" and any other failure apart as redlock's users do. */
  async function outcomeOf(call: Promise<unknown> | undefined, countsAttempts = false) {
    const error = (await within(100, Promise.resolve(call))).error as ExecutionError | undefined;
    if (error?.name !== "ExecutionError" || !countsAttempts) return error?.name;
    const stats = await Promise.all(error.attempts);
    return stats.map(({ votesAgainst }) => [...votesAgainst.values()].map(({ name }) => name));
  }

  it("give the same results", async () => {
    const seats = Array.from({ length: 128 }, (_, at) => `seat/${at}`);
    const resources = fc.constantFrom(["a"], ["a", "b"], ["b", "a/b"], [""], [], seats);
    const duration = fc.constantFrom(0.75 * minuteMs, 5.25 * minuteMs, centuryMs);
    const retryCount = fc.constantFrom(undefined, null, 0, 1.5, 2, -2, Number.NaN);
    const driftFactor = fc.constantFrom(undefined, null, 0, 0.1);
    await expectSameResults<Subject, object>({
      settings: fc.record({
        retryCount,
        driftFactor,
        retryDelay: fc.constantFrom(0, -1, 0.5),
        retryJitter: fc.constant(0),
      }),
      create: (settings) => {
        bed = new StoreBed();
        const model = new RedlockModel(() => bed.clock.wallMs(), settings);
        return [
          { redlock: new Redlock([bed.client()], settings), locks: [] },
          { redlock: model, locks: [] },
        ];
      },
      wait: (ms) => {
        bed.clock.stall(ms);
        return bed.clock.advance(50);
      },
      operations: [
        operation("acquire", [resources, duration], async ({ redlock, locks }, resources, ms) => {
          const startMs = bed.clock.wallMs();
          const acquired = redlock.acquire(resources, ms).then((lock) => locks.unshift(lock));
          return (await outcomeOf(acquired, true)) ?? locks[0]!.expiration - startMs;
        }),
        operation("extend", [fc.nat(2), duration], ({ locks }, at, ms) =>
          outcomeOf(locks[at]?.extend(ms).then((lock) => locks.unshift(lock))),
        ),
        operation("release", [fc.nat(2)], ({ locks }, at) => outcomeOf(locks[at]?.release())),
      ],
    });
  });

  it("does not call an expired lock busy", async () => {
    const lock = (await within(10, redlock.acquire(["a"], 100))).value!;
    await bed.clock.advance(200);
    expect(String((await within(10, lock.release())).error)).toContain("the lock has expired");
  });

  it("gives the expiration on the clock that fake timers show", async () => {
    Object.assign(a.clock, { dateShiftMs: () => -bed.clock.wallMs() });
    expect((await within(10, redlock.acquire(["a"], 1_000))).value?.expiration).toBe(986);
  });

  it.each([
    { driftFactor: Number.NaN },
    { retryDelay: Number.POSITIVE_INFINITY },
    { retryCount: "3" },
  ])("rejects %o at startup", (settings) => {
    expect(() => new Redlock(a, settings as object)).toThrow(`${Object.keys(settings)} must be a`);
  });
});
