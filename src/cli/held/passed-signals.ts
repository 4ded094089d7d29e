import { thisPlatform } from "../../platform/this-platform.ts";
import { samePressMs } from "../stop-signals.ts";

/** Signals that ask the command to stop. Listening for one that a system lacks does nothing. */
const STOPPING = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGBREAK"] as const;
/** Signals that are only forwarded. An unhandled SIGUSR2 would kill us and orphan the command. */
const FORWARDED = ["SIGUSR2", "SIGWINCH", "SIGTSTP", "SIGCONT"] as const;

export type StopSignal = (typeof STOPPING)[number];
export type ForwardedSignal = (typeof FORWARDED)[number];

/** The command that receives the signals sent to this process. */
export interface SignalTarget {
  stop(signal: StopSignal): void;
  forward(signal: ForwardedSignal): void;
}

/** Handles signals by aborting the wait for the lock, or forwarding them to the running command. */
export class PassedSignals {
  /** The signal that aborted the wait, if any. */
  received: StopSignal | undefined;
  readonly #waiting = new AbortController();
  readonly #lastMs = new Map<StopSignal, number>();
  #target: SignalTarget | undefined;

  constructor() {
    for (const signal of STOPPING) process.on(signal, this.#onStop);
  }

  get whileWaiting(): AbortSignal {
    return this.#waiting.signal;
  }

  /** Starts the target command and forwards signals to it from the moment it exists. */
  passTo<Target extends SignalTarget>(start: () => Target): Target {
    if (thisPlatform().hasProcessGroups) {
      for (const signal of FORWARDED) process.on(signal, this.#onForwarded);
    }
    const target = start();
    this.#target = target;
    return target;
  }

  release(): void {
    for (const signal of STOPPING) process.off(signal, this.#onStop);
    for (const signal of FORWARDED) process.off(signal, this.#onForwarded);
  }

  readonly #onStop = (signal: StopSignal): void => {
    if (this.#isRepeated(signal)) return;
    if (this.#target !== undefined) this.#target.stop(signal);
    else {
      this.received ??= signal;
      this.#waiting.abort(new Error(`stopped by ${signal}`));
    }
  };

  readonly #onForwarded = (signal: ForwardedSignal): void => this.#target?.forward(signal);

  /** Detects the duplicate signal that npm forwards after the terminal has delivered Ctrl-C. */
  #isRepeated(signal: StopSignal): boolean {
    const nowMs = performance.now();
    const isRepeated = nowMs - (this.#lastMs.get(signal) ?? Number.NEGATIVE_INFINITY) < samePressMs;
    if (!isRepeated) this.#lastMs.set(signal, nowMs);
    return isRepeated;
  }
}
