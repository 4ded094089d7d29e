import type * as Fs from "node:fs";
import type { Timer } from "../../../../base/ports/clock.ts";
import { realTime } from "../../../../base/timing/real-time.ts";
import { BLOCKED_MS_MAX } from "../../../../client/api/kv/standby.ts";
import { fileThreads } from "../../../../platform/threads/file-calls.ts";
import { TASK_INTERVAL_MS } from "../../../../platform/threads/thread-program.ts";
import { nodeClock } from "../../../../store/storage/node/node-clock.ts";
import { type RenewalFile, renewInFile, renewThroughMember, writeTime } from "./renewal-file.ts";

const timing = {
  /** How often the main thread shows that it runs, and the standby thread checks that. */
  intervalMs: TASK_INTERVAL_MS,
  /** The main thread counts as blocked after this long. */
  blockedMs: 1_000,
  blockedMsMax: BLOCKED_MS_MAX,
};

export interface StandbyThreadSetup {
  /** Whether the host reads renewal files. */
  readonly isHonored: () => boolean;
  /** Whether the host is a member of a cluster, which passes them on to the leader. */
  readonly isRelayed?: () => boolean;
}

interface TaskData {
  readonly target: RenewalFile;
  readonly timing: typeof timing;
  /** When the main thread last ran, and the two flags of the setup as of then. */
  readonly state: BigInt64Array;
}

export function monotonicMs(): number {
  return Number(realTime.hrtimeNs() / 1_000_000n);
}

/**
 * Renews leases while the main thread is blocked. It stops with a suspended process, which is how a
 * busy process differs from one that is frozen. It shares the thread for file calls, and does not
 * keep the process alive.
 */
export class StandbyThread {
  readonly #setup: StandbyThreadSetup;
  readonly #state = new BigInt64Array(new SharedArrayBuffer(24));
  readonly #release = fileThreads.hold(warnOfFailure);
  /** For each target, the function that ends its task. */
  readonly #tasks = new Map<RenewalFile, () => void>();
  #timer: Timer | undefined;

  constructor(setup: StandbyThreadSetup) {
    this.#setup = setup;
    this.#beat();
  }

  add(target: RenewalFile): void {
    const source = `(${standIn}).bind(undefined, ${writeTime}, ${renewInFile}, ${renewThroughMember})`;
    const data: TaskData = { target, timing, state: this.#state };
    this.#tasks.set(target, fileThreads.repeat({ source, data }));
  }

  remove(file: RenewalFile): void {
    this.#tasks.get(file)?.();
    this.#tasks.delete(file);
  }

  close(): void {
    this.#timer?.cancel();
    for (const end of this.#tasks.values()) end();
    this.#release();
  }

  #beat(): void {
    const { isHonored, isRelayed } = this.#setup;
    Atomics.store(this.#state, 0, BigInt(monotonicMs()));
    Atomics.store(this.#state, 1, BigInt(isHonored()));
    Atomics.store(this.#state, 2, BigInt(isRelayed?.() === true));
    this.#timer = nodeClock.setTimer(timing.intervalMs, () => this.#beat());
  }
}

function warnOfFailure({ message: why }: Error): void {
  const effect = "a handler that blocks the event loop for several seconds will lose its job";
  process.emitWarning(`d-engine cannot run its standby thread, so ${effect}: ${why}`);
}

// Stryker disable all: a thread would not find the helpers that switch mutants on
/**
 * Runs in the thread, so the rules for the functions of renewal-file.ts apply to it too. `own` is the
 * thread's global object, whose clock no test framework replaces.
 */
function standIn(
  write: typeof writeTime,
  renew: typeof renewInFile,
  relay: typeof renewThroughMember,
  own: typeof globalThis,
  fs: typeof Fs,
  { target, timing, state }: TaskData,
): void {
  const { hrtime } = own.process;
  const nowMs = Number(hrtime.bigint() / BigInt(1e6));
  const blockedMs = nowMs - Number(Atomics.load(state, 0));
  if (blockedMs < timing.blockedMs || blockedMs > timing.blockedMsMax) return;
  if (Atomics.load(state, 1)) {
    renew(target, write.bind(undefined, fs), () => Number(hrtime.bigint() / BigInt(1e6)));
  } else if (Atomics.load(state, 2)) {
    relay(fs, target, write.bind(undefined, fs), () => Number(hrtime.bigint() / BigInt(1e6)));
  }
}
