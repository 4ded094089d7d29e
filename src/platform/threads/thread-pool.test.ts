import { describe, expect, it } from "vitest";
import { ManualClock } from "../../store/storage/testing/manual-clock.ts";
import type { Call, CallThread, Priority, ThreadListener } from "./call-thread.ts";
import { callAsync, GRACE_MS, SWEEP_INTERVAL_MS, ThreadPool } from "./thread-pool.ts";

/** A thread that starts and finishes its calls when the test says so. */
class ManualThread {
  isReady = false;
  isClosed = false;
  /** Whether there is a response that the event loop has not delivered. */
  hasResponded = false;
  call: Call | undefined;
  readonly tasks = new Set<number>();
  readonly listener: ThreadListener;

  constructor(listener: ThreadListener) {
    this.listener = listener;
  }

  send(call: Call) {
    this.call = call;
  }

  setTask(id: number, task: unknown) {
    this.tasks[task ? "add" : "delete"](id);
  }

  poll() {
    if (this.hasResponded) this.free();
  }

  close() {
    this.isClosed = true;
  }

  free() {
    Object.assign(this, { isReady: true, hasResponded: false, call: undefined });
    this.listener.onFree();
  }
}

function heldPool() {
  const clock = new ManualClock();
  const threads: ManualThread[] = [];
  const fallen: string[] = [];
  const failures: string[] = [];
  const pool = new ThreadPool({
    growAfterMs: [5, 250],
    fallBack: ({ name }) => fallen.push(name),
    startThread: (listener) =>
      threads[threads.push(new ManualThread(listener)) - 1] as unknown as CallThread,
    setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
  });
  const release = pool.hold(({ message }) => failures.push(message));
  threads[0]!.free();
  const run = (name: string, priority: Priority = "normal") =>
    pool.run({ module: "fs", name, priority } as Call);
  const running = () => threads.map(({ call }) => call?.name);
  return { pool, clock, threads, fallen, failures, release, run, running };
}

describe("ThreadPool", () => {
  it("starts a second thread for a waiting call, and then leaves one to the log", async () => {
    const { clock, threads, run, running } = heldPool();
    run("checkpoint");
    run("purge");
    await clock.advance(5);
    threads[1]!.free();
    expect(running()).toEqual(["checkpoint", undefined]);
    run("append", "log");
    threads[0]!.free();
    expect(running()).toEqual(["purge", "append"]);
  });

  it("starts no thread because the event loop is late", async () => {
    const { clock, threads, run, running } = heldPool();
    run("first");
    run("second");
    threads[0]!.hasResponded = true;
    await clock.advance(1_000);
    expect(running()).toEqual(["second"]);
  });

  it("lets calls wait in order at its limit", async () => {
    const { pool, clock, threads, run, running } = heldPool();
    for (const name of "abcde") run(name, "log");
    for (const at of [1, 2, 3]) {
      await clock.advance(2_000);
      threads[at]?.free();
    }
    expect(pool).toMatchObject({ threads: 3, waitingCalls: 2 });
    threads[1]!.free();
    expect(running()).toEqual(["a", "d", "c"]);
  });

  it("ends idle threads, and the last one when nothing holds it", async () => {
    const { clock, threads, run, release } = heldPool();
    const closed = () => threads.map(({ isClosed }) => isClosed);
    for (const name of "ab") run(name, "log");
    await clock.advance(5);
    threads[1]!.free();
    await clock.advance(3 * SWEEP_INTERVAL_MS);
    expect(closed()).toEqual([false, false]);
    for (const thread of threads) thread.free();
    await clock.advance(3 * SWEEP_INTERVAL_MS);
    expect(closed()).toEqual([false, true]);
    release();
    await clock.advance(GRACE_MS);
    expect(closed()).toEqual([true, true]);
  });

  it("falls back while threads fail, reports that once, and resumes its tasks", async () => {
    const { pool, clock, threads, run, fallen, failures } = heldPool();
    pool.repeat({ source: "ended", data: 0 })();
    pool.repeat({ source: "kept", data: 0 });
    for (const at of [0, 1]) {
      threads[at]!.listener.onFailure(new Error("EMFILE"));
      expect(pool.isCold).toBe(false);
      run("rename");
      await clock.advance(SWEEP_INTERVAL_MS);
    }
    expect({ fallen, failures }).toEqual({ fallen: ["rename", "rename"], failures: ["EMFILE"] });
    expect([...threads[2]!.tasks]).toEqual([2]);
  });

  it("gives the tasks and the waiting calls of a dead thread to the next one", async () => {
    const { pool, clock, threads, run, running, fallen, failures } = heldPool();
    const end = pool.repeat({ source: "kept", data: 0 });
    for (const name of "abc") run(name, "log");
    await clock.advance(5);
    threads[1]!.free();
    threads[0]!.listener.onFailure(new Error("first"));
    await clock.advance(5_000);
    expect([threads.length, [...threads[1]!.tasks], failures]).toEqual([2, [1], []]);
    threads[1]!.free();
    expect(running()[1]).toBe("c");
    end();
    expect(threads[1]!.tasks.size).toBe(0);

    run("d", "log");
    threads[1]!.listener.onFailure(new Error("second"));
    expect({ fallen, failures }).toEqual({ fallen: ["d"], failures: ["second"] });
    expect(pool.isIdle).toBe(true);
  });

  it("tells each holder once if no thread can start, and tries again at each sweep", async () => {
    const clock = new ManualClock();
    const events: string[] = [];
    const pool = new ThreadPool({
      growAfterMs: [],
      fallBack: ({ name }) => events.push(name),
      startThread() {
        events.push("start");
        throw new Error("no threads");
      },
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    });
    const releases = ["a", "b"].map((name) => pool.hold(() => events.push(name)));
    pool.run({ name: "rename" } as Call);
    await clock.advance(2 * SWEEP_INTERVAL_MS);
    for (const release of releases) release();
    await clock.advance(2 * SWEEP_INTERVAL_MS);
    expect(events).toEqual(["start", "a", "b", "rename", "start", "start"]);
    expect(pool.isCold).toBe(true);
  });

  it("rejects a call that cannot be sent, and sends the next one", () => {
    const { pool, threads, run, running } = heldPool();
    const errors: unknown[] = [];
    run("first");
    pool.run({ module: "fs", name: "bad", reject: (error) => errors.push(error) } as Call);
    run("next");
    expect(pool.isIdle).toBe(false);
    threads[0]!.send = (call) => {
      if (call.name === "bad") throw new Error("cannot be cloned");
      threads[0]!.call = call;
    };
    threads[0]!.free();
    expect([errors, running(), pool.isIdle]).toMatchObject([
      [{ message: "cannot be cloned" }],
      ["next"],
      false,
    ]);
  });

  it("keeps its thread for the last holder, and starts another for a later one", async () => {
    const { pool, clock, threads, release } = heldPool();
    const closed = () => threads.map(({ isClosed }) => isClosed);
    const releaseSecond = pool.hold(expect.unreachable);
    release();
    release();
    await clock.advance(3 * SWEEP_INTERVAL_MS);
    expect(closed()).toEqual([false]);
    releaseSecond();
    await clock.advance(GRACE_MS);
    pool.hold(expect.unreachable);
    expect([closed(), pool.isCold]).toEqual([[true, false], true]);
  });

  it("keeps a thread that nothing holds for as long as it is used", async () => {
    const { clock, threads, run, release } = heldPool();
    release();
    for (const waitMs of [GRACE_MS, SWEEP_INTERVAL_MS, SWEEP_INTERVAL_MS]) {
      run("stat");
      threads[0]!.free();
      await clock.advance(waitMs);
    }
    expect(threads).toMatchObject([{ isClosed: false }]);
    await clock.advance(SWEEP_INTERVAL_MS);
    expect(threads).toMatchObject([{ isClosed: true }]);
  });

  it("starts a thread for a call after the last one has ended, and gives it the tasks", async () => {
    const { pool, clock, threads, run, running, release } = heldPool();
    release();
    await clock.advance(GRACE_MS);
    pool.repeat({ source: "ended", data: 0 })();
    pool.repeat({ source: "kept", data: 0 });
    run("late");
    // The pool must not add a thread only because another is slow to start.
    await clock.advance(3 * SWEEP_INTERVAL_MS);
    threads[1]!.free();
    expect([running(), [...threads[1]!.tasks]]).toEqual([[undefined, "late"], [2]]);
  });

  it("takes a response that the event loop has not delivered before it queues a call", () => {
    const { threads, run, running } = heldPool();
    run("first");
    threads[0]!.hasResponded = true;
    run("second");
    expect(running()).toEqual(["second"]);
  });

  it.each([
    { module: "fs", running: ["a", "b", undefined] },
    { module: "zlib", running: ["a", "b", "c"] },
  ])("gives calls of $module $running of three threads", async ({ module, ...expected }) => {
    const { pool, clock, threads, running } = heldPool();
    for (const name of "abcd") pool.run({ module, name, priority: "normal" } as Call);
    for (const at of [1, 2]) {
      await clock.advance(250);
      threads[at]!.free();
    }
    expect(running()).toEqual(expected.running);
  });

  it("blocks for a queued call through the calls before it", () => {
    const { pool, threads, run, running } = heldPool();
    const awaited = { module: "fs", name: "awaited" } as Call;
    run("first");
    pool.run(awaited);
    run("later");
    threads[0]!.poll = () => threads[0]!.free();
    pool.wait(awaited, 60_000);
    expect(running()).toEqual(["later"]);
  });
});

it("callAsync takes undefined for success, as Bun reports it", async () => {
  const module = {
    double: (n: number, done: (...all: unknown[]) => void) => done(undefined, 2 * n),
  };
  const result = new Promise((resolve, reject) => {
    callAsync(module, {
      module: "fs",
      name: "double",
      args: [2],
      priority: "log",
      resolve,
      reject,
    });
  });
  expect(await result).toBe(4);
});
