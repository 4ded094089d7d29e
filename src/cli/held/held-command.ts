import type { Timer } from "../../base/ports/clock.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import type { Held } from "../../coordination/lock/held.ts";
import { thisPlatform } from "../../platform/this-platform.ts";
import type { CliIo } from "../cli-io.ts";
import type { ForwardedSignal, SignalTarget, StopSignal } from "./passed-signals.ts";
import type { CommandEnd, ProcessGroup } from "./process-group.ts";
import { UnixProcessGroup } from "./unix-process-group.ts";
import { WindowsProcessTree } from "./windows-process-tree.ts";

export interface HeldCommandLimits {
  /** Delay between a stop request and SIGKILL. The default depends on the reason for stopping. */
  readonly killAfterMs: number | undefined;
  /** Runs the command in the terminal's foreground and does not wait for its descendants. */
  readonly foreground: boolean;
}

/** Short grace period after losing the lock, since another holder may already be running. */
const killAfterLossMs = 10_000;
/** Grace period after a stop signal, while the lock is still held. */
const killAfterStopMs = 30_000;
/** Delay before reporting background processes that outlive the command. */
const leftoverNoticeMs = 1_000;
const leftoverPollMs = 50;

/**
 * A command that runs under a lock or leadership. It counts as finished only when its whole process
 * group has exited, so it never overlaps with the next holder.
 */
export class HeldCommand implements SignalTarget {
  /** Whether the lock or leadership was lost before the command finished. */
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
    const Group = thisPlatform().hasProcessGroups ? UnixProcessGroup : WindowsProcessTree;
    this.#group = new Group(command, { env, foreground: limits.foreground });
  }

  /** @throws EngineError `INVALID_REQUEST` if the command cannot be started */
  async ended(): Promise<CommandEnd> {
    const { signal } = this.#held;
    signal.addEventListener("abort", this.#onLost, { once: true });
    try {
      const end = await this.#group.commandEnd;
      this.#hasEnded = true;
      if (this.#isStopped) this.#stopLeftovers();
      await this.#waitForLeftovers();
      return end;
    } finally {
      this.#isOver = true;
      this.#kill?.cancel();
      signal.removeEventListener("abort", this.#onLost);
      this.#group.release();
    }
  }

  stop(signal: StopSignal): void {
    // Once the process group has exited, its ID may have been reused.
    if (this.#isOver) return;
    this.#isStopped = true;
    const byTerminal = signal === "SIGINT" || signal === "SIGQUIT";
    if (!(byTerminal && this.#limits.foreground)) this.#group.send(signal);
    if (this.#hasEnded) this.#stopLeftovers();
    // Ctrl-C schedules no SIGKILL by default: the user is present and can escalate.
    else if (signal !== "SIGINT") this.#killAfter(killAfterStopMs);
    else if (this.#limits.killAfterMs !== undefined) this.#killAfter(this.#limits.killAfterMs);
  }

  forward(signal: ForwardedSignal): void {
    if (this.#isOver) return;
    if (signal === "SIGTSTP") {
      // A separate process group does not receive Ctrl-Z. Stop it too, or it would keep running
      // while the lock is not being renewed.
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
    this.#io.err(`d-engine: ${this.#whyLost()}; stopping the command`);
    this.#group.send("SIGTERM");
    this.#killAfter(killAfterLossMs);
  };

  #whyLost(): string {
    try {
      // After a suspend, `assertHeld` detects a lost lock before the abort signal fires.
      this.#held.assertHeld();
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
    const { reason } = this.#held.signal;
    return String(reason?.message ?? reason);
  }

  /** Terminates a script's background jobs, which Ctrl-C does not reach. */
  #stopLeftovers(): void {
    if (!this.#group.hasOthers) return;
    this.#group.send("SIGTERM");
    this.#killAfter(killAfterLossMs);
  }

  /** Schedules SIGKILL. A later call never postpones an earlier deadline. */
  #killAfter(defaultMs: number): void {
    const delayMs = this.#limits.killAfterMs ?? defaultMs;
    const killMs = performance.now() + delayMs;
    if (killMs >= this.#killMs) return;
    this.#killMs = killMs;
    this.#kill?.cancel();
    this.#kill = systemClock.setTimer(delayMs, () => this.#group.send("SIGKILL"));
  }

  async #waitForLeftovers(): Promise<void> {
    const noticeAtMs = performance.now() + leftoverNoticeMs;
    let isReported = this.#isStopped;
    while (this.#group.hasOthers) {
      if (!isReported && performance.now() >= noticeAtMs) {
        isReported = true;
        this.#io.err(
          "d-engine: the command has exited; waiting for its background processes (use setsid to detach them)",
        );
      }
      await sleep(systemClock, leftoverPollMs);
    }
  }
}
