import type * as Fs from "node:fs";
import { rmSync } from "node:fs";
import { type MessagePort, Worker } from "node:worker_threads";
import { BLOCKED_MS_MAX } from "@d-engine/client/internal";
import { realTime, type Timer } from "@d-engine/core";
import { nodeClock } from "@d-engine/storage";
import { bestEffort } from "@d-engine/storage/internal";
import { type RenewalFile, renewInFile, writeTime } from "./renewal-file.js";

const timing = {
  /** How often the main thread shows that it runs, and the standby thread checks that. */
  intervalMs: 500,
  /** The main thread counts as blocked after this long. */
  blockedMs: 1_000,
  blockedMsMax: BLOCKED_MS_MAX,
};

export interface StandbyThreadSetup {
  readonly busyPath: string;
  /** Whether the host reads renewal files. */
  readonly isHonored: () => boolean;
  /** Whether other processes may rely on `busyPath`, because this one is a host without peers. */
  readonly isLoneHost: () => boolean;
}

interface ThreadData {
  readonly busyPath: string;
  readonly timing: typeof timing;
  /** When the main thread last ran, and the two flags of the setup as of then. */
  readonly state: BigInt64Array;
}

/** A lease to renew, or one to forget. */
type Message = RenewalFile | { readonly path: string };

export function monotonicMs(): number {
  return Number(realTime.hrtimeNs() / 1_000_000n);
}

/**
 * Renews leases while the main thread is blocked. It stops with a suspended process, which is how a
 * busy process differs from one that is frozen. It does not keep the process alive.
 */
export class StandbyThread {
  readonly #setup: StandbyThreadSetup;
  readonly #state = new BigInt64Array(new SharedArrayBuffer(24));
  #worker: Worker | undefined;
  #timer: Timer | undefined;

  constructor(setup: StandbyThreadSetup) {
    this.#setup = setup;
    this.#beat();
    const workerData: ThreadData = { busyPath: setup.busyPath, timing, state: this.#state };
    // Source text, because a bundler or a deploy may leave no file to start a thread from.
    const modules = 'globalThis, require("node:fs"), threads.parentPort, threads.workerData';
    const source = `const threads = require("node:worker_threads");
      (${runThread})(${modules}, ${writeTime}, ${renewInFile});`;
    try {
      // The program's preloads, from its arguments or from NODE_OPTIONS, must not run in the thread.
      const options = { eval: true, workerData, execArgv: [], env: {}, name: "d-engine standby" };
      this.#worker = new Worker(source, options).on("error", warnOfFailure);
      this.#worker.unref();
    } catch (error) {
      warnOfFailure(error);
    }
  }

  add(file: RenewalFile): void {
    this.#post(file);
  }

  remove({ path }: RenewalFile): void {
    this.#post({ path });
  }

  close(): void {
    this.#timer?.cancel();
    void this.#worker?.terminate();
  }

  #post(message: Message): void {
    this.#worker?.postMessage(message);
  }

  #beat(): void {
    const { busyPath, isHonored, isLoneHost } = this.#setup;
    const nowMs = monotonicMs();
    const lastMs = Number(Atomics.exchange(this.#state, 0, BigInt(nowMs)));
    Atomics.store(this.#state, 1, BigInt(isHonored()));
    const wasLoneHost = Atomics.exchange(this.#state, 2, BigInt(isLoneHost())) === 1n;
    if (wasLoneHost && nowMs - lastMs >= timing.blockedMs)
      bestEffort(() => rmSync(busyPath, { force: true }));
    this.#timer = nodeClock.setTimer(timing.intervalMs, () => this.#beat());
  }
}

function warnOfFailure(error: unknown): void {
  const why = error instanceof Error ? error.message : String(error);
  const effect = "a handler that blocks the event loop for several seconds will lose its job";
  process.emitWarning(`d-engine cannot run its standby thread, so ${effect}: ${why}`);
}

/**
 * The thread's program. The rules for the functions of renewal-file.ts apply to it too. `own` is the
 * thread's global object, whose timers no test framework replaces.
 */
function runThread(
  own: typeof globalThis,
  fs: typeof Fs,
  port: MessagePort,
  { busyPath, timing, state }: ThreadData,
  write: typeof writeTime,
  renew: typeof renewInFile,
): void {
  const files = new Map<string, RenewalFile>();
  const { hrtime } = own.process;
  own.setInterval(() => {
    const nowMs = Number(hrtime.bigint() / BigInt(1e6));
    const blockedMs = nowMs - Number(Atomics.load(state, 0));
    if (blockedMs < timing.blockedMs || blockedMs > timing.blockedMsMax) return;
    if (Atomics.load(state, 2)) write(fs, busyPath, nowMs);
    if (!Atomics.load(state, 1)) return;
    for (const file of files.values()) {
      renew(file, write.bind(undefined, fs), () => Number(hrtime.bigint() / BigInt(1e6)));
    }
  }, timing.intervalMs);
  port.on("message", (message: Message) => {
    if ("untilMs" in message) files.set(message.path, message);
    else files.delete(message.path);
  });
}
