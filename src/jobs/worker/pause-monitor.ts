import type { Timer } from "../../base/ports/clock.ts";
import { textOf } from "../../base/text.ts";
import { atDate } from "../../coordination/internal/date-alarm.ts";
import { numberAt, sortable } from "../core/sortable.ts";
import type { EarlyPause } from "../store/job-record.ts";
import { spanOf } from "../store/queue-keys.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { Chore } from "./chore.ts";

export interface PauseMonitorSetup {
  readonly store: QueueStore;
  /** Returns the id under which this worker is registered. */
  readonly worker: () => string | undefined;
  /** Returns whether a run still has its slot, so that its pause may not be stored yet. */
  readonly isRunning: (run: PausedRun) => boolean;
  readonly onError: (error: unknown) => void;
}

export interface PausedRun {
  readonly id: string;
  readonly token: number;
}

/** Small enough for a store with a low `txnOperationsMax`. */
const wakeBatch = 10;
/** Pauses that become certain within this time are confirmed by one write. */
const confirmEveryMs = 500;
/** Rechecks rarely find anything to do, so a worker that has just started claims its first jobs before. */
const recheckDelayMs = 100;

/**
 * Wakes the jobs that were paused while their handlers were busy with other work (rule: early-pause).
 *
 * Only the process that holds an abandoned handler can see it continue. A pause therefore has a key
 * under `unconfirmed/` for a while. The worker deletes that key if it lives long enough. Otherwise
 * another worker wakes the job, which then replays its handler and usually pauses again.
 */
export class PauseMonitor {
  readonly #setup: PauseMonitorSetup;
  readonly #chores: Record<"resume" | "confirm" | "recheck", Chore>;
  readonly #stopped = new AbortController();
  /** By the job's id, so there is at most one for each paused job. */
  readonly #continued = new Map<string, PausedRun & { readonly earlyPause: EarlyPause }>();
  #alarm: { readonly at: number; readonly timer: Timer } | undefined;
  #hasLostHandlers = false;

  constructor(setup: PauseMonitorSetup) {
    const chore = (work: () => Promise<void>) => new Chore(setup.store.clock, work, setup.onError);
    this.#setup = setup;
    this.#chores = {
      resume: chore(() => this.#resume()),
      confirm: chore(() => this.#confirm()),
      recheck: chore(() => this.#recheck()),
    };
  }

  /** Called when a paused run has given up its slot. */
  onPaused(unconfirmedMs: number): void {
    this.#confirmAt(this.#setup.store.now() + unconfirmedMs);
    if (this.#continued.size > 0) this.#chores.resume.request();
  }

  onContinued(run: PausedRun, earlyPause: EarlyPause): void {
    if (run.token < (this.#continued.get(run.id)?.token ?? 0)) return;
    this.#continued.set(run.id, { ...run, earlyPause });
    this.#chores.resume.request();
  }

  /** Called when a worker may have left. */
  catchUp(delayMs: number): void {
    this.#chores.recheck.request(recheckDelayMs + delayMs);
  }

  /** Called when a thread or process has ended that held abandoned handlers of this worker. */
  onHandlersLost(): void {
    this.#hasLostHandlers = true;
    this.#chores.recheck.request(confirmEveryMs);
  }

  stop(): void {
    this.#stopped.abort();
    this.#alarm?.timer.cancel();
    for (const chore of Object.values(this.#chores)) chore.stop();
  }

  async #resume(): Promise<void> {
    const { store, isRunning } = this.#setup;
    for (const run of this.#continued.values()) {
      if (isRunning(run)) continue;
      await store.move(async (change) => {
        const job = await change.load(run.id);
        if (job?.record.waits !== undefined && job.record.pause?.token === run.token)
          change.promote(job, { earlyPause: run.earlyPause });
      }, this.#stopped.signal);
      if (this.#continued.get(run.id) === run) this.#continued.delete(run.id);
    }
  }

  #confirmAt(at: number): void {
    if (this.#stopped.signal.aborted || (this.#alarm !== undefined && this.#alarm.at <= at)) return;
    this.#alarm?.timer.cancel();
    const timer = atDate(this.#setup.store.clock, at + confirmEveryMs, () => {
      this.#alarm = undefined;
      this.#chores.confirm.request();
    });
    this.#alarm = { at, timer };
  }

  async #confirm(): Promise<void> {
    const { store } = this.#setup;
    const worker = this.#setup.worker();
    if (worker === undefined) return;
    if (this.#hasLostHandlers) return this.#confirmAt(store.now());
    const prefix = store.keys.unconfirmed(worker);
    const [first] = (await store.read({ prefix }, { limit: 1, keysOnly: true })).entries;
    if (first === undefined) return;
    const certainAt = numberAt(textOf(first.key), prefix.length);
    const certain = { start: prefix, end: prefix + sortable(store.now() + 1) };
    if (certainAt <= store.now()) await store.client.deleteRange(certain);
    this.#confirmAt(Math.max(certainAt, store.now()));
  }

  async #recheck(): Promise<void> {
    const { store } = this.#setup;
    const { keys } = store;
    const all = spanOf(keys.unconfirmed());
    const lost = this.#hasLostHandlers ? this.#setup.worker() : undefined;
    for (let start = all.start; ;) {
      const [first] = (await store.read({ ...all, start }, { limit: 1, keysOnly: true })).entries;
      if (first === undefined) break;
      const worker = decodeURIComponent(textOf(first.key).slice(all.start.length).split("/")[0]!);
      const [card] = await store.values([keys.workers + worker]);
      if (card === undefined || worker === lost) await this.#wakeAll(keys.unconfirmed(worker));
      start = spanOf(keys.unconfirmed(worker)).end;
    }
    if (lost !== undefined) this.#hasLostHandlers = false;
  }

  async #wakeAll(prefix: string): Promise<void> {
    const { store } = this.#setup;
    let revision: number | undefined;
    for (let start: string | undefined = prefix; start !== undefined;) {
      const page = await store.read({ ...spanOf(prefix), start }, { limit: wakeBatch });
      // This worker may pause the same jobs again meanwhile.
      revision ??= page.revision;
      const old = page.entries.filter(({ modRevision }) => modRevision <= revision!);
      await store.move(async (change) => {
        const wakes = old.map(async (entry) => {
          const key = textOf(entry.key);
          const job = await change.load(
            key.slice(prefix.length + sortable(numberAt(key, prefix.length)).length),
          );
          change.draft.delete(key);
          if (job?.record.waits && job.record.pause?.unconfirmed === store.keys.relative(key))
            change.promote(job, { isRechecked: true });
        });
        await Promise.all(wakes);
      }, this.#stopped.signal);
      start = page.more ? `${textOf(page.entries.at(-1)!.key)}\u0000` : undefined;
    }
  }
}
