import { ThreadClock } from "../machine/thread-clock.ts";

export interface Stalls {
  /** The longest gap between two event-loop iterations. */
  readonly blockMs: number;
  /**
   * The most CPU time used between two iterations, at the kernel's clock resolution. Other
   * processes do not inflate it. `undefined` if the OS does not report it.
   */
  readonly blockCpuMs: number | undefined;
}

const sampleEveryMs = 1;

/** Measures event-loop stalls with a 1 ms timer. */
export class StallMeter {
  readonly #clock = new ThreadClock();
  readonly #timer: NodeJS.Timeout;
  #blockMs = 0;
  #blockCpuMs = 0;
  #lastMs = performance.now();
  #lastCpuMs = this.#clock.cpuMs();

  constructor() {
    this.#timer = setInterval(() => this.#sample(), sampleEveryMs);
  }

  stop(): Stalls {
    clearInterval(this.#timer);
    this.#sample();
    this.#clock.close();
    const blockCpuMs = this.#lastCpuMs === undefined ? undefined : this.#blockCpuMs;
    return { blockMs: this.#blockMs, blockCpuMs };
  }

  #sample(): void {
    const nowMs = performance.now();
    this.#blockMs = Math.max(this.#blockMs, nowMs - this.#lastMs - sampleEveryMs);
    this.#lastMs = nowMs;
    const cpuMs = this.#clock.cpuMs();
    if (cpuMs === undefined || this.#lastCpuMs === undefined) return;
    this.#blockCpuMs = Math.max(this.#blockCpuMs, cpuMs - this.#lastCpuMs);
    this.#lastCpuMs = cpuMs;
  }
}
