import { describe, expect, it } from "vitest";
import { ManualClock } from "../../../storage/src/testing/manual-clock.js";
import type { Call, CallThread, Priority, ThreadListener } from "./call-thread.js";
import { callAsync, GRACE_MS, SWEEP_INTERVAL_MS, ThreadPool } from "./thread-pool.js";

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
