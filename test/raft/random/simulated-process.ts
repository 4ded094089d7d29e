import type { LogIndex } from "../../../src/base/ids.ts";
import type { Effects, InputEvent } from "../../../src/raft/effects.ts";
import { Member, type MemberHost, type StartOptions } from "../support/member.ts";
import { at, id } from "../support/messages.ts";
import type { EventQueue } from "./event-queue.ts";
import type { Prng } from "./prng.ts";
import type { Profile } from "./profile.ts";

/** A node in its own simulated process, with a drifting clock, pauses and a state machine. */
export class SimulatedProcess {
  readonly member: Member;
  /** Incremented on each start and crash, which invalidates events scheduled for earlier runs. */
  run = 0;
  pausedUntilMs = 0;
  appliedIndex: LogIndex = at(0);
  #installedIndex: LogIndex = at(0);
  readonly #queue: EventQueue;
  /** Local milliseconds per millisecond of world time. */
  readonly #clockRate: number;
  readonly #clockOffsetMs: number;

  constructor(
    n: number,
    host: MemberHost,
    world: { queue: EventQueue; prng: Prng; profile: Profile },
  ) {
    this.member = new Member(id(n), host);
    this.#queue = world.queue;
    this.#clockRate = 1 - world.prng.next() * world.profile.clockDriftMax;
    this.#clockOffsetMs = world.prng.int(0, 1_000_000);
  }

  get running(): boolean {
    return this.member.running;
  }

  get isLeader(): boolean {
    return this.running && this.member.node.isLeader;
  }

  get nowMs(): number {
    return this.#clockOffsetMs + this.#queue.nowMs * this.#clockRate;
  }

  /** If `keepsState` is true, the state machine has its own disk and resumes where it stopped. */
  start(options: Omit<StartOptions, "nowMs" | "appliedIndex">, keepsState: boolean): void {
    this.run++;
    const { commitIndex, snapshot } = this.member.disk;
    const kept = keepsState ? Math.min(this.appliedIndex, commitIndex) : 0;
    this.appliedIndex = at(Math.max(kept, snapshot?.index ?? 0));
    this.#installedIndex = at(0);
    this.member.start({ ...options, nowMs: this.nowMs, appliedIndex: this.appliedIndex });
  }

  crash(keptWrites: number): void {
    this.run++;
    this.member.crash(keptWrites);
  }

  step(event: InputEvent): Effects {
    return this.member.step(event, this.nowMs);
  }

  /**
   * Reports applied entries even if an installed snapshot supersedes them, as a queued notification
   * would.
   */
  apply(upTo: LogIndex): void {
    if (upTo <= this.appliedIndex && upTo > this.#installedIndex) return;
    this.appliedIndex = at(Math.max(upTo, this.appliedIndex));
    this.step({ kind: "applied", upTo });
  }

  installed(upTo: LogIndex): void {
    this.appliedIndex = upTo;
    this.#installedIndex = upTo;
  }

  /** Runs an action later, unless the process has restarted. Waits while the process is paused. */
  later(delayMs: number, action: () => void): void {
    const { run } = this;
    this.#queue.after(delayMs, () => this.whenAwake(run, action));
  }

  whenAwake(run: number, action: () => void): void {
    if (this.run !== run || !this.running) return;
    const waitMs = this.pausedUntilMs - this.#queue.nowMs;
    if (waitMs > 0) this.#queue.after(waitMs, () => this.whenAwake(run, action));
    else action();
  }
}
