/** A disk whose durable writes take longer on average gains little from skipping the thread. */
const fastMs = 1;
/** The number of writes that prove a disk fast, and about how many make up the average. */
const sampleWrites = 16;
/** One write of this duration undoes the proof. */
const slowMs = 10;
/** A new proof begins only after this many times the duration of the slow write, up to the limit. */
const pause = { factor: 20, msMax: 60_000 };

/** Judges from the durations of a log's writes whether the next one may block (rule: blocking-writes). */
export class DiskSpeed {
  isFast = false;
  #writes = 0;
  #averageMs = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /** Records a durable write that has just ended, on any thread. */
  wrote(tookMs: number, nowMs: number): void {
    if (tookMs >= slowMs) {
      const untilMs = nowMs + Math.min(tookMs * pause.factor, pause.msMax);
      this.#pausedUntilMs = Math.max(this.#pausedUntilMs, untilMs);
      this.#writes = 0;
    } else if (nowMs >= this.#pausedUntilMs) {
      this.#writes = Math.min(sampleWrites, this.#writes + 1);
      this.#averageMs += (tookMs - this.#averageMs) / this.#writes;
    }
    this.isFast = this.#writes === sampleWrites && this.#averageMs <= fastMs;
  }
}
