import * as fs from "node:fs";
import type { Timer } from "../../../../base/ports/clock.ts";
import {
  BLOCKED_MS_MAX,
  STANDBY_CREDIT,
  type Standby,
  type StandbyRenewal,
} from "../../../../client/api/kv/standby.ts";
import { filesSync } from "../../../../platform/threads/files-sync.ts";
import { bestEffort } from "../../../../store/storage/node/at-exit.ts";
import { nodeClock } from "../../../../store/storage/node/node-clock.ts";
import {
  type RenewalFile,
  receiptPath,
  renewalPath,
  renewInFile,
  writeTime,
} from "./renewal-file.ts";
import { monotonicMs, StandbyThread, type StandbyThreadSetup } from "./standby-thread.ts";

interface Pauses {
  /** Their total duration. */
  readonly pausedMs: number;
  readonly pausedUntilMs: number;
}

export interface DirectoryStandbySetup extends StandbyThreadSetup {
  readonly lockDirectory: string;
  /** The times in which a host was starting or blocked. */
  readonly pauses?: readonly Pauses[];
  /** Whether a takeover is in progress, and the next host will honor renewal files. */
  readonly renewsForTakeover?: () => boolean;
  /** Whether a host is alive, and no other node can end a lease without reading its file. */
  readonly renewsForHost?: () => boolean;
}

/** While its renewal is overdue, a lease is checked this many times per credit. */
const checksPerCredit = 4;
/** A renewal that a member has confirmed is trusted for this fraction of the TTL, like any other. */
const receiptCredit = 0.9;

/**
 * Renews this process's leases through files in the data directory: from the main thread while
 * their renewals are overdue, and from a thread of its own while this process is blocked (rule:
 * standby-renewals).
 */
export class DirectoryStandby implements Standby {
  readonly #setup: DirectoryStandbySetup;
  readonly #pauses: readonly Pauses[];
  /** The leases that outlast blocks, and for each whether it is secondary. */
  readonly #outlasting = new Map<RenewalFile, boolean>();
  #thread: StandbyThread | undefined;

  constructor(setup: DirectoryStandbySetup) {
    this.#setup = setup;
    this.#pauses = setup.pauses ?? [];
  }

  get pausedMs(): number {
    let totalMs = 0;
    for (const { pausedMs } of this.#pauses) totalMs += pausedMs;
    return totalMs;
  }

  /** The latest time at which a host was starting or busy. */
  get pausedUntilMs(): number {
    let latestMs = Number.NEGATIVE_INFINITY;
    for (const { pausedUntilMs } of this.#pauses)
      if (pausedUntilMs > latestMs) latestMs = pausedUntilMs;
    return latestMs;
  }

  get isAvailable(): boolean {
    return this.#setup.isHonored();
  }

  watch({ id, ttlMs }: { readonly id: number; readonly ttlMs: number }): StandbyRenewal {
    const path = renewalPath(this.#setup.lockDirectory, id);
    const file: RenewalFile = {
      path,
      receipt: { path: receiptPath(path), creditMs: Math.floor(ttlMs * receiptCredit) },
      creditMs: Math.floor(ttlMs * STANDBY_CREDIT),
      untilMs: new BigInt64Array(new SharedArrayBuffer(16)),
    };
    let timer: Timer | undefined;
    let isEnded = false;
    const checkAfter = (delayMs: number): void => {
      timer?.cancel();
      timer = nodeClock.setTimer(Math.max(0, delayMs), () => {
        if (this.#mayRenew(file)) renewInFile(file, writeTime.bind(undefined, fs), monotonicMs);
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

  #mayRenew({ untilMs }: RenewalFile): boolean {
    const { renewsForTakeover, renewsForHost } = this.#setup;
    const overdueMs = monotonicMs() - Number(Atomics.load(untilMs, 0));
    return (
      renewsForTakeover?.() === true || (overdueMs < BLOCKED_MS_MAX && renewsForHost?.() === true)
    );
  }

  #outlast(file: RenewalFile, isSecondary: boolean): void {
    if (this.#outlasting.has(file)) return;
    this.#outlasting.set(file, isSecondary);
    if (this.#thread !== undefined) this.#thread.add(file);
    else if (!isSecondary) {
      this.#thread = new StandbyThread(this.#setup);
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
