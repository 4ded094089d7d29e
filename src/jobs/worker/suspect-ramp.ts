import type { Clock, Timer } from "../../base/ports/clock.ts";
import { isPrimeSuspect, type JobRecord } from "../store/job-record.ts";

/** The head start of the first suspect. That of the nth is an nth of it, so the pace grows exponentially. */
const headStartMs = { early: 500, lastAttempt: 1_000, excused: [3_000, 10_000] };
/** One claim takes this fraction of the suspects that have started. */
const claimFraction = 1 / 16;
/** The ramp begins again once no suspect has been held back for this long. */
const restartMs = 5_000;

/**
 * Paces the starts of the jobs that may have crashed a worker (rule: crash-suspects). Each gets a head
 * start on the next, so that a crash points to few of them.
 */
export class SuspectRamp {
  /** Whether the next suspect has to wait. */
  isHolding = false;
  /** Whether a prime suspect is waiting for the others to end. Only a transaction can look past it. */
  avoidsPrime = false;
  readonly #running = new Set<object>();
  readonly #clock: Clock;
  readonly #onOpen: () => void;
  /** The running suspects whose head starts last, each with the end of its own. */
  readonly #ahead = new Map<object, number>();
  #started = 0;
  /** The longest first head start of the suspects since the ramp began. */
  #scaleMs = 0;
  #openedMs = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, onOpen: () => void) {
    this.#clock = clock;
    this.#onOpen = onOpen;
  }

  /** How many suspects the next claim may take. */
  get allowance(): number {
    if (this.isHolding) return 0;
    return this.#started === 0 || this.#isStale ? 1 : Math.ceil(this.#started * claimFraction);
  }

  /** Notes the start of a suspect. Returns false if it must be handed back instead. */
  admit(attempt: object, record: JobRecord): boolean {
    const isPrime = isPrimeSuspect(record);
    if (isPrime && this.#running.size > 0) {
      this.avoidsPrime = true;
      return false;
    }
    const scaleMs = headStartMsOf(record);
    // Jobs that have crashed more often must not inherit the pace of the others.
    if (isPrime || this.#isStale || scaleMs > this.#scaleMs)
      [this.#started, this.#scaleMs] = [0, scaleMs];
    this.#running.add(attempt);
    const fromMs = Math.max(
      this.#clock.nowMs(),
      ...[...this.#ahead.values()].filter(Number.isFinite),
    );
    this.#ahead.set(attempt, fromMs + scaleMs / ++this.#started);
    this.isHolding = true;
    this.#openInTime();
    return true;
  }

  onEnded(attempt: object): void {
    if (!this.#running.delete(attempt)) return;
    const freesPrime = this.avoidsPrime && this.#running.size === 0;
    if (freesPrime) this.avoidsPrime = false;
    if (this.#ahead.delete(attempt) || freesPrime) this.#openInTime();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#ahead.clear();
  }

  get #isStale(): boolean {
    return !this.isHolding && this.#clock.nowMs() - this.#openedMs > restartMs;
  }

  #openInTime(): void {
    this.#timer?.cancel();
    const delayMs = Math.max(...this.#ahead.values()) - this.#clock.nowMs();
    if (delayMs <= 0) this.#open();
    else if (Number.isFinite(delayMs))
      this.#timer = this.#clock.setTimer(delayMs, () => this.#open());
  }

  #open(): void {
    this.#ahead.clear();
    this.isHolding = false;
    this.#openedMs = this.#clock.nowMs();
    this.#onOpen();
  }
}

/** A job may take any time to kill its process, so in the end a suspect runs without the others. */
function headStartMsOf({ attempts, attemptsMax, excused = 0 }: JobRecord): number {
  if (excused > 0) return headStartMs.excused[excused - 1] ?? Number.POSITIVE_INFINITY;
  return attempts + 1 < attemptsMax ? headStartMs.early : headStartMs.lastAttempt;
}
