import fs from "node:fs";
import { realTime } from "../../base/timing/real-time.ts";
import type { Call, Priority } from "./call-thread.ts";
import type { DiskSpeed } from "./disk-speed.ts";
import { filesSync } from "./files-sync.ts";
import { callAsync, isNode, ThreadPool } from "./thread-pool.ts";

/*
 * Decides where a file call runs (rule: own-threads). A call that may wait for the disk goes to a thread
 * of ours. Until one runs, the call blocks, because a short script is over before a thread has started.
 */

/** The second thread keeps checkpoints from delaying the log. More start only if a disk stalls. */
export const fileThreads = new ThreadPool({
  growAfterMs: [5, 250, 250],
  fallBack: (call) => callAsync(fs, call),
});

/** How long calls may follow each other before the event loop runs again. */
const sliceMs = { starting: 30, running: 2 };
/** A thread starts when calls have blocked for this long within one window. */
const blockedMsMax = 100;
const windowMs = 1_000;
/** An engine that has run for this long is not part of a short script. */
const keepAfterMs = 500;

let starts = 0;
let servers = 0;
let sliceFromMs: number | undefined;
let recent = { fromMs: 0, blockedMs: 0 };

/**
 * While `start` runs, file calls finish without an iteration of the event loop each, which in a busy
 * process takes far longer than the call (rule: start-in-slices).
 */
export async function whileStarting<T>(start: () => Promise<T>): Promise<T> {
  starts += 1;
  try {
    return await start();
  } finally {
    starts -= 1;
  }
}

/** Soon starts a thread for file calls, and keeps it until the returned function is called. */
export function keepFileThread(onFailure: (error: Error) => void): () => void {
  let release = (): void => {
    realTime.clearTimeout(timer);
    fileThreads.endIfUnused();
  };
  const timer = realTime.setTimeout(() => {
    if (isNode) release = fileThreads.hold(onFailure);
  }, keepAfterMs);
  timer.unref();
  return () => release();
}

/**
 * Until the returned function is called, calls outside a start wait for a thread instead of blocking. A
 * server must answer health checks and peers even if its disk stalls in its first moments.
 */
export function forbidBlocking(): () => void {
  servers += 1;
  if (isNode) fileThreads.warm();
  return () => {
    servers -= 1;
  };
}

/** Calls the function `name` of `node:fs`, which may have to wait for the disk. */
export function diskCall<T = void>(
  name: string,
  args: readonly unknown[],
  priority: Priority = "normal",
  speed?: DiskSpeed,
): Promise<T> {
  const isHurried = starts > 0 && priority !== "background";
  if (fileThreads.isCold && (isHurried || servers === 0)) {
    const block = (): T => callBlocking(name, args);
    return isHurried ? quickCall(block) : nextIteration().then(block);
  }
  return new Promise((settle, reject) => {
    // A port delivers up to 1,000 responses in a row if each arrives while the last is handled.
    const resolve = (result: T): void => {
      if (sliceLeftMs() > 0) settle(result);
      else realTime.setImmediate(() => settle(result));
    };
    const call: Call = { module: "fs", name, args, priority, speed, resolve, reject };
    fileThreads.run(call);
    const waitMs = isHurried ? sliceLeftMs() : 0;
    if (waitMs > 0) fileThreads.wait(call, waitMs);
  });
}

/** The number of log writes that have skipped the thread, and the time for which they have blocked. */
export const blockingWrites = { count: 0, totalMs: 0 };

/**
 * Makes a small write to the log of a node without peers. On a fast disk it blocks, because the way to
 * a thread and back would take longer than the write (rule: blocking-writes).
 */
export function writeLone(
  fd: number,
  source: Uint8Array,
  position: number,
  speed: DiskSpeed,
): Promise<number> {
  // The syncs of a checkpoint would slow the write down, which says nothing about the next ones.
  const sample = servers === 0 && fileThreads.isIdle ? speed : undefined;
  if (sample?.isFast !== true)
    return diskCall("write", [fd, source, 0, source.length, position], "log", sample);
  return new Promise((resolve, reject) => {
    // Otherwise a loop of writes would starve the sockets, and requests would never share a sync.
    realTime.setImmediate(() => {
      const fromMs = realTime.nowMs();
      try {
        resolve(fs.writeSync(fd, source, 0, source.length, position));
      } catch (error) {
        reject(error);
      }
      const nowMs = realTime.nowMs();
      speed.wrote(nowMs - fromMs, nowMs);
      blockingWrites.count += 1;
      blockingWrites.totalMs += nowMs - fromMs;
    });
  });
}

/** Makes a blocking call that the kernel usually serves from memory, such as a `stat`. */
export async function quickCall<T>(call: () => T): Promise<T> {
  while (sliceLeftMs() <= 0) await nextIteration();
  return call();
}

function callBlocking<T>(name: string, args: readonly unknown[]): T {
  const fromMs = realTime.nowMs();
  if (fromMs - recent.fromMs > windowMs) recent = { fromMs, blockedMs: 0 };
  try {
    return Reflect.apply(Reflect.get(filesSync, name) ?? Reflect.get(fs, `${name}Sync`), fs, args);
  } finally {
    recent.blockedMs += realTime.nowMs() - fromMs;
    if (recent.blockedMs > blockedMsMax) fileThreads.warm();
  }
}

function sliceLeftMs(): number {
  const nowMs = realTime.nowMs();
  if (sliceFromMs === undefined) {
    sliceFromMs = nowMs;
    realTime.setImmediate(() => {
      sliceFromMs = undefined;
    });
  }
  return sliceFromMs + (starts > 0 ? sliceMs.starting : sliceMs.running) - nowMs;
}

function nextIteration(): Promise<void> {
  return new Promise((resolve) => realTime.setImmediate(resolve));
}
