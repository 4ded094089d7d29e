import { systemClock } from "@d-engine/client/internal";
import type { Held } from "@d-engine/coordination";
import { sleep, type Timer } from "@d-engine/core";
import type { CliIo } from "../cli-io.js";
import type { SignalTarget, StopSignal, ToldSignal } from "./passed-signals.js";
import { type CommandEnd, ProcessGroup } from "./process-group.js";

export interface HeldCommandLimits {
  /** Between a request to end and SIGKILL; by default it depends on the request. */
  readonly killAfterMs: number | undefined;
  /** Leaves the command in the foreground of the terminal; then it alone is waited for. */
  readonly foreground: boolean;
}

/** When it may be too late already: another may have the lock. */
const killAfterLossMs = 10_000;
/** When it was asked to end in time. */
const killAfterStopMs = 30_000;
/** What a command leaves behind is told of after this time. */
const restToldMs = 1_000;
const restPollMs = 50;

/**
 * A command that runs while something is held. It has ended when nobody of its process group is left,
 * so that whoever holds next works alone.
 */
export class HeldCommand implements SignalTarget {
  /** Whether what it needs was lost before it ended. */
  isLost = false;
  readonly #held: Held;
  readonly #limits: HeldCommandLimits;
  readonly #io: CliIo;
  readonly #group: ProcessGroup;
  #isStopped = false;
  #hasEnded = false;
  #isOver = false;
  #kill: Timer | undefined;
  #killMs = Number.POSITIVE_INFINITY;

  constructor(
    command: readonly string[],
    env: NodeJS.ProcessEnv,
    held: Held,
    limits: HeldCommandLimits,
    io: CliIo,
  ) {
    this.#held = held;
    this.#limits = limits;
    this.#io = io;
    this.#group = new ProcessGroup(command, { env, foreground: limits.foreground });
  }

  /** @throws EngineError `INVALID_REQUEST` for what cannot be run */
  async ended(): Promise<CommandEnd> {
    const { signal } = this.#held;
    signal.addEventListener("abort", this.#onLost, { once: true });
    try {
      const end = await this.#group.commandEnd;
      this.#hasEnded = true;
      if (this.#isStopped) this.#endRest();
      await this.#restEnded();
      return end;
    } finally {
      this.#isOver = true;
      this.#kill?.cancel();
      signal.removeEventListener("abort", this.#onLost);
      this.#group.release();
    }
  }

  stop(signal: StopSignal): void {
    // Somebody else may have the id of the group by now.
    if (this.#isOver) return;
    this.#isStopped = true;
    const byTerminal = signal === "SIGINT" || signal === "SIGQUIT";
    if (!(byTerminal && this.#limits.foreground)) this.#group.send(signal);
    if (this.#hasEnded) this.#endRest();
    // Whoever presses Ctrl-C waits for what it takes to end well, and can do more.
    else if (signal !== "SIGINT") this.#killAfter(killAfterStopMs);
    else if (this.#limits.killAfterMs !== undefined) this.#killAfter(this.#limits.killAfterMs);
  }

  tell(signal: ToldSignal): void {
    if (this.#isOver) return;
    if (signal === "SIGTSTP") {
      // A group of its own does not obey Ctrl-Z, and would work on while nobody renews the lock.
      if (this.#group.isOwn) this.#group.send("SIGSTOP");
      process.kill(process.pid, "SIGSTOP");
      return;
    }
    if (signal === "SIGCONT" && !this.#held.isHeld) this.#onLost();
    if (this.#group.isOwn || signal === "SIGUSR2") this.#group.send(signal);
  }

  readonly #onLost = (): void => {
    if (this.isLost) return;
    this.isLost = true;
    this.#isStopped = true;
    this.#io.err(`d-engine: ${this.#whyLost()}; stopping it`);
    this.#group.send("SIGTERM");
    this.#killAfter(killAfterLossMs);
  };

  #whyLost(): string {
    try {
      // After a standstill it is known before the signal could abort.
      this.#held.assertHeld();
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
    const { reason } = this.#held.signal;
    return String(reason?.message ?? reason);
  }

  /** Jobs in the background of a script are not reached by Ctrl-C; with the script they have to end, too. */
  #endRest(): void {
    if (!this.#group.hasOthers) return;
    this.#group.send("SIGTERM");
    this.#killAfter(killAfterLossMs);
  }

  /** Another request does not put off the end. */
  #killAfter(defaultMs: number): void {
    const delayMs = this.#limits.killAfterMs ?? defaultMs;
    const killMs = performance.now() + delayMs;
    if (killMs >= this.#killMs) return;
    this.#killMs = killMs;
    this.#kill?.cancel();
    this.#kill = systemClock.setTimer(delayMs, () => this.#group.send("SIGKILL"));
  }

  async #restEnded(): Promise<void> {
    const tellMs = performance.now() + restToldMs;
    let isTold = this.#isStopped;
    while (this.#group.hasOthers) {
      if (!isTold && performance.now() >= tellMs) {
        isTold = true;
        this.#io.err(
          "d-engine: the command has ended, but not what it started in the background; waiting for it (setsid makes it independent)",
        );
      }
      await sleep(systemClock, restPollMs);
    }
  }
}
