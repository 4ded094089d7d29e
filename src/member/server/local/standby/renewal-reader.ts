import { readFileSync } from "node:fs";
import type { Clock, Timer } from "../../../../base/ports/clock.ts";
import { filesSync } from "../../../../platform/threads/files-sync.ts";
import { bestEffort } from "../../../../store/storage/node/at-exit.ts";
import { errnoOf } from "../../../../store/storage/storage-errors.ts";

export interface RenewalReaderSetup {
  readonly pathOf: (lease: number) => string;
  readonly clock: Clock;
  readonly exists: (lease: number) => boolean;
}

/** A file that has not changed for this fraction of the TTL no longer keeps its lease. */
const staleFraction = 0.5;
/** A file is read this often per TTL, so that it can be known to be stale at the next deadline. */
const readsPerTtl = 2.5;

/** The host's side of standby renewals. Reads nothing until a lease is due. */
export class RenewalReader {
  readonly #setup: RenewalReaderSetup;
  /** For each lease that has a file: its text, and a time by which that text had been written. */
  readonly #seen = new Map<number, { readonly text: string; readonly sinceMs: number }>();
  readonly #timers = new Map<number, Timer>();

  constructor(setup: RenewalReaderSetup) {
    this.#setup = setup;
  }

  /** Whether the holder of a due lease may still trust it. Throws if its file cannot be read. */
  isRenewed({ id, ttlMs }: { readonly id: number; readonly ttlMs: number }): boolean {
    const nowMs = this.#setup.clock.nowMs();
    const sinceMs = this.#read(id);
    if (sinceMs === undefined) return false;
    if (!this.#timers.has(id)) this.#follow(id, ttlMs / readsPerTtl);
    return nowMs - sinceMs < ttlMs * staleFraction;
  }

  close(): void {
    for (const timer of this.#timers.values()) timer.cancel();
  }

  /** Returns when the file was first seen with its current text, or `undefined` if it is missing. */
  #read(id: number): number | undefined {
    const text = textOf(this.#setup.pathOf(id));
    if (text === undefined) {
      this.#seen.delete(id);
      return undefined;
    }
    if (this.#seen.get(id)?.text !== text)
      this.#seen.set(id, { text, sinceMs: this.#setup.clock.nowMs() });
    return this.#seen.get(id)?.sinceMs;
  }

  #follow(id: number, intervalMs: number): void {
    const { clock, exists, pathOf } = this.#setup;
    const check = (): void => {
      this.#timers.delete(id);
      // A file that cannot be read now is read again when its lease is due.
      bestEffort(() => {
        if (!exists(id)) {
          this.#seen.delete(id);
          filesSync.rm(pathOf(id), { force: true });
        } else if (this.#read(id) !== undefined) this.#follow(id, intervalMs);
      });
    };
    this.#timers.set(id, clock.setTimer(intervalMs, check));
  }
}

function textOf(path: string): string | undefined {
  try {
    // Most leases have no file, and an exception for each would slow down a mass expiry.
    return filesSync.stat(path, { throwIfNoEntry: false }) && readFileSync(path, "latin1");
  } catch (error) {
    if (errnoOf(error) === "ENOENT" || errnoOf(error) === "ENOTDIR") return undefined;
    throw error;
  }
}
