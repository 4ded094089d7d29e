import type { Figures } from "../judge/figures.ts";
import { type KeySource, type Put, stride } from "./keys.ts";
import { StallMeter, type Stalls } from "./stall-meter.ts";

/** Measurements over one time window of a running load. */
export interface LoadWindow extends Stalls {
  readonly ms: number;
  readonly perSecond: number;
  readonly cpuMicrosPerPut: number;
}

export function figuresOf(window: LoadWindow): Figures {
  const { perSecond, cpuMicrosPerPut: cpuMicros, blockMs, blockCpuMs } = window;
  return { perSecond, cpuMicros, blockMs, ...(blockCpuMs === undefined ? {} : { blockCpuMs }) };
}

/** A continuous put load that is measured in consecutive time windows. */
export class PutLoad {
  #puts = 0;
  #stopped = false;
  readonly #running: Promise<unknown>;

  constructor(put: Put, keys: KeySource, valueBytes: number, callers: number) {
    const value = new Uint8Array(valueBytes).fill(0x76);
    let drawn = 0;
    const caller = async (): Promise<void> => {
      while (!this.#stopped) {
        drawn = (drawn + stride) % keys.length;
        await put(keys.at(drawn)!, value);
        this.#puts += 1;
      }
    };
    this.#running = Promise.all(Array.from({ length: callers }, caller));
  }

  /** Measures until `end` resolves. */
  async measure(end: Promise<unknown>): Promise<LoadWindow> {
    const meter = new StallMeter();
    const putsBefore = this.#puts;
    const cpuBefore = process.cpuUsage();
    const startedMs = performance.now();
    await end;
    const stalls = meter.stop();
    const ms = performance.now() - startedMs;
    const { user, system } = process.cpuUsage(cpuBefore);
    const puts = this.#puts - putsBefore;
    return {
      ms,
      perSecond: (puts * 1000) / ms,
      cpuMicrosPerPut: (user + system) / puts,
      ...stalls,
    };
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }
}
