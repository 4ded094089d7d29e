import * as fs from "node:fs";
import { STANDBY_CREDIT, type Standby, type StandbyRenewal } from "@d-engine/client/internal";
import type { Timer } from "@d-engine/core";
import { filesSync } from "@d-engine/platform/internal";
import { nodeClock } from "@d-engine/storage";
import { bestEffort } from "@d-engine/storage/internal";
import { BusyHost } from "./busy-host.js";
import {
  BUSY_NAME,
  type RenewalFile,
  renewalPath,
  renewInFile,
  writeTime,
} from "./renewal-file.js";
import { monotonicMs, StandbyThread, type StandbyThreadSetup } from "./standby-thread.js";

export interface DirectoryStandbySetup extends Omit<StandbyThreadSetup, "busyPath"> {
  readonly lockDirectory: string;
  /** The time in which a process was becoming the host. */
  readonly takeover?: { readonly pausedMs: number; readonly pausedUntilMs: number };
  /** Whether a takeover is in progress, and the next host will honor renewal files. */
  readonly renewsForTakeover?: () => boolean;
}

/** While the host is busy or changing, a lease is renewed this many times per credit. */
const checksPerCredit = 4;

/**
 * Renews this process's leases through files in the data directory: from the main thread while the
 * host is blocked or changing, and from a thread of its own while this process is (rule: standby-renewals).
 */
export class DirectoryStandby implements Standby {
  readonly #setup: DirectoryStandbySetup;
  readonly #busyPath: string;
  readonly #host: BusyHost;
  /** The leases that outlast blocks, and for each whether it is secondary. */
  readonly #outlasting = new Map<RenewalFile, boolean>();
  #thread: StandbyThread | undefined;
  #busyMs = 0;
  #busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(setup: DirectoryStandbySetup) {
    this.#setup = setup;
    this.#busyPath = `${setup.lockDirectory}/${BUSY_NAME}`;
    this.#host = new BusyHost(this.#busyPath, nodeClock, (durationMs) => {
      this.#busyMs += durationMs;
      this.#busyUntilMs = nodeClock.nowMs();
    });
  }

  get pausedMs(): number {
    return this.#busyMs + (this.#setup.takeover?.pausedMs ?? 0);
  }

  /** The latest time at which a host was starting or busy. */
  get pausedUntilMs(): number {
    return Math.max(this.#busyUntilMs, this.#setup.takeover?.pausedUntilMs ?? this.#busyUntilMs);
  }

  get isAvailable(): boolean {
    return this.#setup.isHonored();
  }

  /** Called when a request has waited unusually long for the host. */
  doubt(): void {
    this.#host.doubt();
  }

  watch({ id, ttlMs }: { readonly id: number; readonly ttlMs: number }): StandbyRenewal {
    const file: RenewalFile = {
      path: renewalPath(this.#setup.lockDirectory, id),
      creditMs: Math.floor(ttlMs * STANDBY_CREDIT),
      untilMs: new BigInt64Array(new SharedArrayBuffer(16)),
    };
    let timer: Timer | undefined;
    let isEnded = false;
    const checkAfter = (delayMs: number): void => {
      timer?.cancel();
      timer = nodeClock.setTimer(Math.max(0, delayMs), () => {
        if (this.#setup.renewsForTakeover?.() || this.#host.isBusy)
          renewInFile(file, writeTime.bind(undefined, fs), monotonicMs);
        checkAfter(file.creditMs / checksPerCredit);
      });
    };
    return {
      get leftMs() {
        return Number(Atomics.load(file.untilMs, 1)) - monotonicMs();
      },
      renewed: (leftMs) => {
        if (isEnded) return;
        Atomics.store(file.untilMs, 0, BigInt(Math.floor(monotonicMs() + leftMs)));
        // A file that stayed would give the lease another TTL when this process freezes.
        if (leftMs > file.creditMs) removeIfWritten(file);
        checkAfter(leftMs - file.creditMs + 1);
      },
      outlastBlocks: (options) => {
        if (!isEnded) this.#outlast(file, options?.isSecondary ?? false);
      },
      end: () => {
        isEnded = true;
        timer?.cancel();
        this.#forget(file);
        // Work under the lease may continue for as long as the last write has promised.
        if (Atomics.load(file.untilMs, 1) !== 0n)
          nodeClock.setTimer(ttlMs / 2, () => removeIfWritten(file));
      },
    };
  }

  #outlast(file: RenewalFile, isSecondary: boolean): void {
    if (this.#outlasting.has(file)) return;
    this.#outlasting.set(file, isSecondary);
    if (this.#thread !== undefined) this.#thread.add(file);
    else if (!isSecondary) {
      this.#thread = new StandbyThread({ ...this.#setup, busyPath: this.#busyPath });
      for (const one of this.#outlasting.keys()) this.#thread.add(one);
    }
  }

  #forget(file: RenewalFile): void {
    if (!this.#outlasting.delete(file)) return;
    this.#thread?.remove(file);
    if ([...this.#outlasting.values()].includes(false)) return;
    this.#thread?.close();
    this.#thread = undefined;
  }
}

/** If this fails, the host removes the file when the lease ends. */
function removeIfWritten({ path, untilMs }: RenewalFile): void {
  if (Atomics.exchange(untilMs, 1, 0n) !== 0n)
    bestEffort(() => filesSync.rm(path, { force: true }));
}
