import { beforeEach, describe, expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { acquireLock, type Lock, tryLock, withLock } from "../../src/coordination/index.ts";
import { type BedClient, follow, StoreBed } from "./bed/index.ts";

let bed: StoreBed;
let a: BedClient;
let b: BedClient;
beforeEach(() => {
  bed = new StoreBed();
  [a, b] = [bed.client(), bed.client()];
});

/** Holds the lock `x` until `done` is called. */
function holding(client: BedClient, options = {}) {
  const holder: { lock: Lock | undefined; done: () => void } = {
    lock: undefined,
    done: () => undefined,
  };
  const work = (lock: Lock) =>
    new Promise<string>((resolve) => {
      holder.lock = lock;
      holder.done = () => resolve("done");
    });
  const outcome = follow(withLock(client, "x", work, options));
  return { holder, outcome };
}

const queue = () => bed.keys("_coordination/lock/x/queue/");
const codeOf = (error: unknown) => (error as EngineError).code;

describe("withLock", () => {
  it("needs two round trips when uncontended, plus one to grant the client's first lease", async () => {
    const first = follow(withLock(a, "x", () => 7));
    await bed.clock.advance(20);
    expect([first.value, a.calls]).toEqual([7, ["leaseGrant", "txn", "delete"]]);
    a.calls.length = 0;
    const second = follow(withLock(a, "y", () => 8));
    await bed.clock.advance(20);
    expect([second.value, a.calls, a.watches]).toEqual([8, ["txn", "delete"], 0]);
    expect(bed.keys()).toEqual([]);
  });

  it("grants the lock to one caller at a time, in FIFO order, with increasing tokens", async () => {
    const clients = [a, b, bed.client(), bed.client()];
    const order: { client: number; token: number }[] = [];
    let inside = 0;
    const all = clients.map((client, at) => {
      const work = async ({ token }: Lock) => {
        inside += 1;
        order.push({ client: at, token });
        expect(inside).toBe(1);
        await new Promise<void>((resolve) => void client.clock.setTimer(50, resolve));
        inside -= 1;
      };
      return follow(withLock(client, "x", work));
    });
    await bed.clock.advance(1_000);
    expect(all.every(({ isSettled, error }) => isSettled && error === undefined)).toBe(true);
    expect(order.map(({ client }) => client)).toEqual([0, 1, 2, 3]);
    expect(order.map(({ token }) => token)).toEqual(
      order.map(({ token }) => token).sort((one, other) => one - other),
    );
    expect(queue()).toEqual([]);
  });

  it("makes each waiter watch only its predecessor, so a release wakes one waiter", async () => {
    const { holder } = holding(a);
    await bed.clock.advance(20);
    const waiters = [b, bed.client(), bed.client()];
    for (const waiter of waiters) {
      holding(waiter);
      await bed.clock.advance(20);
    }
    expect(waiters.map(({ watches }) => watches)).toEqual([1, 1, 1]);
    for (const waiter of waiters) waiter.calls.length = 0;
    holder.done();
    await bed.clock.advance(20);
    // Only the next waiter rereads the queue; the others are not woken.
    expect(waiters.map(({ calls }) => calls)).toEqual([["range"], [], []]);
  });

  it("rethrows the callback's error and releases the lock", async () => {
    const broken = new Error("broken");
    const outcome = follow(withLock(a, "x", () => Promise.reject(broken)));
    await bed.clock.advance(20);
    expect([outcome.error, queue()]).toEqual([broken, []]);
  });

  it("revokes a lease that it has given up, also if a waiter shared that lease", async () => {
    holding(a, { ttlMs: 1_000 });
    await bed.clock.advance(20);
    holding(a, { ttlMs: 1_000 });
    await bed.clock.advance(20);
    a.cut();
    await bed.clock.advance(1_100);
    expect(a.calls).toContain("leaseRevoke");
  });

  it("aborts the holder's signal before the cluster grants the lock to another caller", async () => {
    const { holder, outcome } = holding(a, { ttlMs: 1_000 });
    await bed.clock.advance(20);
    const waiting = holding(b, { ttlMs: 1_000 });
    await bed.clock.advance(20);
    a.cut();
    const lock = holder.lock!;
    expect(await bed.clock.advanceUntil(() => lock.signal.aborted)).toBe(true);
    expect(waiting.holder.lock).toBeUndefined();
    expect(queue()).toHaveLength(2);
    expect(codeOf(lock.signal.reason)).toBe("LOCK_LOST");
    expect(await bed.clock.advanceUntil(() => waiting.holder.lock !== undefined, 2_000)).toBe(true);
    expect(waiting.holder.lock!.token).toBeGreaterThan(lock.token);
    // The work succeeds, but the lock was not held throughout.
    holder.done();
    await bed.clock.advance(20);
    expect(codeOf(outcome.error)).toBe("LOCK_LOST");
  });

  it("detects a lost lock locally right after a process stall, before any timer has fired", async () => {
    const { holder } = holding(a, { ttlMs: 1_000 });
    await bed.clock.advance(20);
    const lock = holder.lock!;
    a.stop();
    await bed.clock.advance(950);
    a.calls.length = 0;
    expect([lock.signal.aborted, lock.isHeld]).toEqual([false, false]);
    for (const call of [() => lock.put("k", "v"), () => lock.delete("k")]) {
      await expect(call()).rejects.toMatchObject({ code: "LOCK_LOST" });
    }
    expect(a.calls).toEqual([]);
    expect(() => lock.assertHeld()).toThrow("was not renewed in time");
    expect(lock.signal.aborted).toBe(true);
  });

  it("aborts the holder's signal in the first event-loop iteration after a process stall", async () => {
    const { holder } = holding(a, { ttlMs: 1_000 });
    await bed.clock.advance(20);
    a.stop();
    await bed.clock.advance(5_000);
    expect(queue()).toEqual([]);
    a.resume((due) => due.reverse());
    await bed.clock.turn();
    expect(holder.lock!.signal.aborted).toBe(true);
  });

  it("rejects a stale holder's write based on its fencing token", async () => {
    const { holder } = holding(a);
    await bed.clock.advance(20);
    const lock = holder.lock!;
    const first = follow(lock.put("k", "mine"));
    await bed.clock.advance(20);
    expect(first.value?.revision).toBe(lock.token + 1);
    // Revoke the holder's lease without its knowledge.
    for (const id of await listed()) void b.execute({ kind: "leaseRevoke", id });
    const next = holding(b);
    await bed.clock.advance(20);
    expect([lock.isHeld, next.holder.lock!.isHeld]).toEqual([true, true]);
    const stale = follow(lock.put("k", "stale"));
    await bed.clock.advance(20);
    expect(codeOf(stale.error)).toBe("LOCK_LOST");
    expect(Buffer.from(bed.machine.get(Buffer.from("k"))!).toString()).toBe("mine");
    expect([lock.isHeld, lock.signal.aborted]).toEqual([false, true]);
    const good = follow(next.holder.lock!.delete("k"));
    await bed.clock.advance(20);
    expect(good.value).toBe(true);
  });

  it("does not grant the lock to a waiter whose lease has expired", async () => {
    const { holder } = holding(a);
    await bed.clock.advance(20);
    const waiting = holding(b, { ttlMs: 1_000 });
    await bed.clock.advance(20);
    b.stop();
    await bed.clock.advance(3_000);
    expect(queue()).toHaveLength(1);
    holder.done();
    await bed.clock.advance(20);
    const third = holding(bed.client());
    await bed.clock.advance(20);
    expect(third.holder.lock).toBeDefined();
    b.resume();
    await bed.clock.advance(500);
    // The waiter rejoins at the back of the queue.
    expect(waiting.holder.lock).toBeUndefined();
    expect(queue()).toHaveLength(2);
    third.holder.done();
    await bed.clock.advance(20);
    expect(waiting.holder.lock!.isHeld).toBe(true);
  });

  it("does not trust a grant whose response was delayed by a process stall", async () => {
    const { holder } = holding(a, { ttlMs: 1_000 });
    await bed.clock.advance(2.5);
    expect([a.calls, holder.lock]).toEqual([["leaseGrant", "txn"], undefined]);
    a.stop();
    await bed.clock.advance(950);
    const [stale] = queue();
    // The response arrived before the lease's timers were due, so it is processed first.
    a.resume();
    await bed.clock.advance(20);
    // The client has rejoined with a new lease.
    expect([holder.lock!.isHeld, queue().length]).toEqual([true, 1]);
    expect(queue()).not.toContain(stale);
  });

  it("requeues a waiter whose key was deleted", async () => {
    const { holder } = holding(a);
    await bed.clock.advance(20);
    const waiting = holding(b);
    await bed.clock.advance(20);
    const removed = queue().at(-1)!;
    void a.delete(removed);
    holder.done();
    await bed.clock.advance(40);
    expect(waiting.holder.lock!.isHeld).toBe(true);
    expect(queue()).toHaveLength(1);
    expect(queue()).not.toContain(removed);
  });

  it("runs a conditional transaction under the lock", async () => {
    const { holder } = holding(a);
    await bed.clock.advance(20);
    const txn = holder
      .lock!.txn()
      .if({ key: "k", exists: false })
      .then({ kind: "put", key: "k", value: "1" })
      .else({ kind: "range", keys: "k" });
    const [first, second] = [follow(txn.commit()), follow(txn.commit())];
    await bed.clock.advance(20);
    expect(first.value).toMatchObject({ succeeded: true, results: [{ kind: "put" }] });
    expect(second.value).toMatchObject({
      succeeded: false,
      results: [{ kind: "range", count: 1 }],
    });
    expect(() => holder.lock!.txn().then({ kind: "odd" } as never)).toThrow(
      "must be a put, delete, range or txn",
    );
  });

  it("forwards the caller's abort to the callback and waits for the callback to finish", async () => {
    const caller = new AbortController();
    const { holder, outcome } = holding(a, { signal: caller.signal });
    await bed.clock.advance(20);
    caller.abort(new Error("enough"));
    expect(holder.lock!.signal.reason).toBe(caller.signal.reason);
    expect(holder.lock!.isHeld).toBe(true);
    holder.done();
    await bed.clock.advance(20);
    expect([outcome.value, queue()]).toEqual(["done", []]);
  });

  it("aborts the signal and rejects writes after an early release", async () => {
    const { holder, outcome } = holding(a);
    await bed.clock.advance(20);
    const lock = holder.lock!;
    void lock.release();
    expect([lock.isHeld, lock.signal.aborted]).toEqual([false, true]);
    expect(() => lock.assertHeld()).toThrow("was released by its holder");
    await lock.put("k", "v").catch((error: unknown) => expect(codeOf(error)).toBe("LOCK_LOST"));
    await bed.clock.advance(20);
    expect(queue()).toEqual([]);
    holder.done();
    await bed.clock.advance(20);
    expect(outcome.value).toBe("done");
  });

  it.each([
    { options: { timeoutMs: 0 }, what: "timeoutMs must be greater than 0" },
    { options: { ttlMs: 999 }, what: "ttlMs must be an integer from 1000 to 86400000" },
    { options: { ttlMs: 1_000.5 }, what: "ttlMs must be an integer" },
  ])("rejects an invalid option: $what", async ({ options, what }) => {
    await expect(withLock(a, "x", () => 1, options)).rejects.toThrow(what);
  });
});

describe("a failed acquisition", () => {
  it("leaves nothing in the queue after a timeout", async () => {
    holding(a);
    await bed.clock.advance(20);
    const { outcome } = holding(b, { timeoutMs: 300 });
    await bed.clock.advance(20);
    expect(queue()).toHaveLength(2);
    await bed.clock.advance(300);
    expect(codeOf(outcome.error)).toBe("WAIT_TIMEOUT");
    expect([queue().length, b.watches]).toEqual([1, 0]);
  });

  it("leaves nothing in the queue after an abort", async () => {
    holding(a);
    await bed.clock.advance(20);
    const caller = new AbortController();
    const { outcome } = holding(b, { signal: caller.signal });
    await bed.clock.advance(20);
    caller.abort();
    await bed.clock.advance(20);
    expect(outcome.error).toBe(caller.signal.reason);
    expect([queue().length, b.watches]).toEqual([1, 0]);
  });

  it("leaves nothing in the queue when its enqueue request arrives after the timeout", async () => {
    let isFirst = true;
    b.fate = (kind) => {
      const isLate = kind === "txn" && isFirst;
      if (isLate) isFirst = false;
      return { thereMs: isLate ? 3_000 : 1, backMs: 1 };
    };
    const { outcome } = holding(b, { timeoutMs: 500 });
    await bed.clock.advance(600);
    expect(codeOf(outcome.error)).toBe("WAIT_TIMEOUT");
    await bed.clock.advance(3_000);
    expect(queue().filter((key) => key.includes("/queue/"))).toEqual([]);
    // The withdrawal marker expires with the lease.
    await bed.clock.advance(30_000);
    expect(bed.keys()).toEqual([]);
  });
});

describe("a lock client whose calls fail or go unanswered", () => {
  it("keeps its queue position when the response to its enqueue request is lost", async () => {
    let lost = 0;
    a.fate = (kind) => {
      const isLost = kind === "txn" && lost < 1;
      if (isLost) lost += 1;
      return { thereMs: 1, backMs: isLost ? undefined : 1 };
    };
    const { holder } = holding(a);
    await bed.clock.advance(5_500);
    expect(a.calls.filter((kind) => kind === "txn")).toHaveLength(2);
    expect(holder.lock!.isHeld).toBe(true);
    expect(queue()).toHaveLength(1);
    // A write succeeds only if the token is the revision of the first request.
    const fenced = follow(holder.lock!.put("key", "value"));
    await bed.clock.advance(20);
    expect(fenced.value).toEqual({ revision: holder.lock!.token + 1 });
    // The first request could still be in flight, so the release writes a withdrawal marker.
    holder.done();
    await bed.clock.advance(20);
    expect(queue().filter((key) => key.includes("/queue/"))).toEqual([]);
  });

  it("retries a release until its outcome is known", async () => {
    const { holder, outcome } = holding(a);
    await bed.clock.advance(20);
    let lost = 0;
    a.fate = (kind) => {
      const isLost = kind === "delete" && lost < 1;
      if (isLost) lost += 1;
      return { thereMs: isLost ? undefined : 1, backMs: 1 };
    };
    holder.done();
    await bed.clock.advance(20_000);
    expect([outcome.value, queue()]).toEqual(["done", []]);
    expect(a.calls.filter((kind) => kind === "delete")).toHaveLength(2);
  });

  it("waits for a release no longer than the lease's TTL", async () => {
    const { holder, outcome } = holding(a);
    await bed.clock.advance(20);
    a.cut();
    holder.done();
    await bed.clock.advance(10_000);
    expect(outcome.value).toBe("done");
    await bed.clock.advance(1_000);
    expect(queue()).toEqual([]);
  });

  it("keeps retrying a release while another waiter shares the lease", async () => {
    const { holder, outcome } = holding(a);
    await bed.clock.advance(20);
    const second = holding(a);
    await bed.clock.advance(20);
    let lost = 0;
    a.fate = (kind) => {
      const isLost = (kind === "delete" || kind === "txn") && lost < 5;
      if (isLost) lost += 1;
      return { thereMs: isLost ? undefined : 1, backMs: 1 };
    };
    holder.done();
    await bed.clock.advance(12_000);
    // The first caller has stopped waiting, but the second keeps the lease alive.
    expect([outcome.value, second.holder.lock]).toEqual(["done", undefined]);
    await bed.clock.advance(5_000);
    expect(second.holder.lock?.isHeld).toBe(true);
  });

  it("gives up the shared lease, and every lock on it, when a release is rejected", async () => {
    const [first, other] = [follow(tryLock(a, "x")), follow(tryLock(a, "y"))];
    await bed.clock.advance(20);
    vi.spyOn(a, "write").mockRejectedValueOnce(new EngineError("INVALID_REQUEST", "not by you"));
    const released = follow(first.value!.release());
    await bed.clock.advance(20);
    expect([released.isSettled, other.value!.isHeld]).toEqual([true, false]);
    await bed.clock.advance(10_100);
    expect(bed.keys()).toEqual([]);
  });

  it("lets the lease expire when a release never gets through", async () => {
    const { holder, outcome } = holding(a);
    await bed.clock.advance(20);
    a.fate = (kind) => ({ thereMs: kind === "delete" ? undefined : 1, backMs: 1 });
    holder.done();
    await bed.clock.advance(20_000);
    expect(outcome.value).toBe("done");
    await bed.clock.advance(100);
    expect(queue()).toEqual([]);
  });
});

describe("acquireLock", () => {
  it("waits for the lock and holds it until released", async () => {
    const { holder } = holding(a);
    await bed.clock.advance(20);
    const asked = follow(acquireLock(b, "x"));
    await bed.clock.advance(60_000);
    expect(asked.isSettled).toBe(false);
    holder.done();
    await bed.clock.advance(20);
    const lock = asked.value!;
    expect([lock.isHeld, lock.token > holder.lock!.token]).toEqual([true, true]);
    await bed.clock.advance(60_000);
    expect([lock.isHeld, queue().length]).toEqual([true, 1]);
    void lock[Symbol.asyncDispose]();
    await bed.clock.advance(20);
    expect([lock.signal.aborted, queue()]).toEqual([true, []]);
  });

  it("times out and leaves nothing behind", async () => {
    const { holder } = holding(a);
    await bed.clock.advance(20);
    const asked = follow(acquireLock(b, "x", { timeoutMs: 500 }));
    await bed.clock.advance(600);
    expect(codeOf(asked.error)).toBe("WAIT_TIMEOUT");
    holder.done();
    await bed.clock.advance(20);
    expect(queue()).toEqual([]);
  });

  it("reports a lost lock through its signal", async () => {
    const asked = follow(acquireLock(a, "x", { ttlMs: 2_000 }));
    await bed.clock.advance(20);
    a.cut();
    await bed.clock.advance(2_000);
    expect(codeOf(asked.value!.signal.reason)).toBe("LOCK_LOST");
  });
});

describe("tryLock", () => {
  it("acquires a free lock and holds it until disposed", async () => {
    const first = follow(tryLock(a, "x"));
    await bed.clock.advance(20);
    expect(first.value).toMatchObject({ name: "x", isHeld: true });
    await bed.clock.advance(60_000);
    expect(first.value!.isHeld).toBe(true);
    void first.value![Symbol.asyncDispose]();
    await bed.clock.advance(20);
    expect(queue()).toEqual([]);
  });

  it("returns undefined in one round trip when the lock is held", async () => {
    holding(a);
    await bed.clock.advance(20);
    const first = follow(tryLock(b, "x"));
    await bed.clock.advance(20);
    expect([first.isSettled, first.value]).toEqual([true, undefined]);
    expect(b.calls).toEqual(["leaseGrant", "txn"]);
    expect(queue()).toHaveLength(1);
  });

  it("finds its own lock after a lost response, even with other waiters queued", async () => {
    let lost = 0;
    a.fate = (kind) => {
      const isLost = kind === "txn" && lost < 1;
      if (isLost) lost += 1;
      return { thereMs: 1, backMs: isLost ? undefined : 1 };
    };
    const first = follow(tryLock(a, "x"));
    await bed.clock.advance(20);
    const waiting = holding(b);
    await bed.clock.advance(6_000);
    expect(first.value?.isHeld).toBe(true);
    expect(waiting.holder.lock).toBeUndefined();
  });
});

describe("the shared lease", () => {
  it("backs all of a client's locks and renews them together", async () => {
    for (const name of ["p", "q", "r"]) void tryLock(a, name);
    await bed.clock.advance(10_000);
    expect(a.calls.filter((kind) => kind === "leaseGrant")).toHaveLength(1);
    expect(a.calls.filter((kind) => kind === "leaseKeepAlive")).toHaveLength(3);
  });

  it("is revoked after being idle for its TTL", async () => {
    const outcome = follow(withLock(a, "x", () => 1));
    await bed.clock.advance(20);
    expect(outcome.value).toBe(1);
    expect(await listed()).toHaveLength(1);
    await bed.clock.advance(10_100);
    expect(await listed()).toEqual([]);
    expect(a.calls.at(-1)).toBe("leaseRevoke");
  });

  it("is supplemented by a second lease once it backs too many locks", async () => {
    const locks = Array.from({ length: 401 }, (_, at) => follow(tryLock(a, `lock ${at}`)));
    await bed.clock.advance(100);
    expect(locks.every(({ value }) => value?.isHeld)).toBe(true);
    expect(a.calls.filter((kind) => kind === "leaseGrant")).toHaveLength(2);
  });
});

async function listed(): Promise<readonly number[]> {
  const found = follow(b.leases());
  await bed.clock.advance(20);
  return found.value ?? [];
}
