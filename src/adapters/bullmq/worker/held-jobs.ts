import { BusyMap } from "../../../base/busy-map.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import type { Batcher } from "../store/batcher.ts";

/** A job that a backend has claimed, and has not seen the end of. */
export interface HeldJob {
  readonly id: string;
  readonly token: string;
  /** Set if a claim got no response. `id` is then only a placeholder for whatever job it has taken. */
  readonly isUnknown?: true;
  /** The size of its payload. */
  readonly chars: number;
  /** For how much longer the process may run without extending the job's lock. */
  leftMs: number;
  /** The number of calls about the job that are in flight. */
  calls: number;
}

const tickMs = 5_000;

/**
 * The jobs that a worker is running. BullMQ does not say when it drops one, so a job counts as dropped
 * once its lock is no longer extended. Time is counted in timer ticks, so a blocked event loop uses up
 * only one of them.
 */
export class HeldJobs {
  /** Called when the last job has ended. */
  onEmpty: (() => void) | undefined;
  readonly #store: Batcher;
  readonly #onDropped: (job: HeldJob) => void;
  #jobs = new BusyMap<string, HeldJob>();
  #timer: Timer | undefined;

  constructor(store: Batcher, onDropped: (job: HeldJob) => void) {
    this.#store = store;
    this.#onDropped = onDropped;
  }

  get all(): HeldJob[] {
    return this.#jobs.values();
  }

  get(id: string): HeldJob | undefined {
    return this.#jobs.get(id);
  }

  add(job: HeldJob): void {
    this.#jobs.set(job.id, job);
    this.#timer ??= this.#store.clock.setTimer(tickMs, () => this.#tick());
  }

  /** Does nothing if the job has been claimed again since. */
  delete(job: HeldJob): void {
    if (this.#jobs.get(job.id) === job) this.#jobs.delete(job.id);
    if (this.#jobs.size === 0) this.onEmpty?.();
  }

  close(): void {
    this.#timer?.cancel();
    this.#jobs = new BusyMap();
    this.onEmpty?.();
  }

  #tick(): void {
    for (const job of this.#jobs.values()) {
      if (job.calls > 0) continue;
      // The first tick may come right after the claim, so a job gets one more.
      if (job.leftMs > 0) job.leftMs -= tickMs;
      else {
        this.delete(job);
        this.#onDropped(job);
      }
    }
    const next = () => this.#tick();
    this.#timer = this.#jobs.size === 0 ? undefined : this.#store.clock.setTimer(tickMs, next);
  }
}
