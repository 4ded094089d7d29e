import { EngineError } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { PagedState, PageStore } from "../../../../raft/ports/page-store.ts";
import type { Counters } from "../metrics/metrics.ts";

/** A node's disk. Without a reserve, there is no limit. */
export interface TransferDisk {
  readonly state?: Pick<PagedState, "disk" | "counts"> | undefined;
}

export interface TransferSpaceSetup extends TransferDisk {
  readonly pages: Pick<PageStore, "bytes"> | undefined;
  readonly log: Pick<LogStore, "bytes">;
  readonly logger: Logger;
  readonly counters: Pick<Counters, "snapshotsCanceled">;
}

/** The reader of a frozen state. */
export interface Transfer {
  /** The size of the page files that the frozen state keeps from being deleted. */
  pinnedBytes(): number;
  /** Must release the frozen state at once, and fail the next read with `error`. */
  cancel(error: EngineError): void;
}

export interface TrackedTransfer {
  /** Reports that the state was read, and how many bytes were passed on. May cancel the transfer. */
  sent(bytes: number): void;
  /** Idempotent. */
  end(): void;
}

interface Usage {
  /** The values of `#availableBytes` and `headroomBytes` at the start. */
  readonly start: { readonly availableBytes: number; readonly headroomBytes: number };
  sentBytes: number;
  uncheckedBytes: number;
  idleTicks: number;
}

const MIB = 2 ** 20;
/** Transfers stop this far above the reserve, which leaves room for two checkpoints and the log. */
const margin = { reserveShare: 1 / 2, bytesMax: 256 * MIB };
/** A transfer that takes less than this share of the margin continues even on a full disk. */
const negligibleShare = 1 / 16;
const checkEveryBytes = MIB / 2;
/** About ten minutes. Ticks are counted, so that a suspended process loses no transfer. */
const idleTicksMax = 1_200;

/** Cancels the transfers that would otherwise get writes refused (rule: transfers-yield-space). */
export class TransferSpace {
  readonly #setup: TransferSpaceSetup;
  readonly #transfers = new Map<Transfer, Usage>();

  constructor(setup: TransferSpaceSetup) {
    this.#setup = setup;
  }

  /** Measures the space that transfers may still take. It is negative within the margin. */
  get spareBytes(): number {
    return headroomBytes(this.#setup) - this.#marginBytes;
  }

  track(transfer: Transfer): TrackedTransfer {
    const start = {
      availableBytes: this.#availableBytes,
      headroomBytes: headroomBytes(this.#setup),
    };
    const usage = { start, sentBytes: 0, uncheckedBytes: 0, idleTicks: 0 };
    this.#transfers.set(transfer, usage);
    return {
      sent: (bytes) => {
        if (usage.uncheckedBytes >= checkEveryBytes) {
          usage.uncheckedBytes = 0;
          this.check();
        }
        usage.idleTicks = 0;
        usage.sentBytes += bytes;
        usage.uncheckedBytes += bytes;
      },
      end: () => void this.#transfers.delete(transfer),
    };
  }

  /** Call it whenever the node has written pages. It costs nothing without transfers. */
  check(): void {
    if (this.#transfers.size === 0 || this.spareBytes >= 0) return;
    const negligibleBytes = this.#marginBytes * negligibleShare;
    for (const [transfer, usage] of this.#transfers) {
      const pinnedBytes = transfer.pinnedBytes();
      if (pinnedBytes > negligibleBytes) {
        const why = `it kept ${mib(pinnedBytes)} of old data on a nearly full disk`;
        this.#cancel(transfer, "DISK_FULL", `${why}; free disk space, or read it faster`);
      } else if (this.#isCopiedHere(usage, negligibleBytes)) {
        const why = `its first ${mib(usage.sentBytes)} have nearly filled the disk of the data directory`;
        this.#cancel(transfer, "DISK_FULL", `${why}; save it to another disk, or free disk space`);
      }
    }
  }

  /** Call it about twice a second. */
  tick(): void {
    for (const [transfer, usage] of this.#transfers) {
      if (++usage.idleTicks < idleTicksMax || transfer.pinnedBytes() === 0) continue;
      this.#cancel(transfer, "COMPACTED", "it was not read for ten minutes; start it again");
    }
    this.check();
  }

  /** Cancels all transfers. */
  close(error: EngineError): void {
    for (const transfer of this.#transfers.keys()) transfer.cancel(error);
    this.#transfers.clear();
  }

  /**
   * The node cannot know where a reader stores the bytes, but it sees its disk fill as it sends. Its
   * own files look the same while they are written or deleted. So the free space must really have
   * shrunk, by a third of the headroom.
   */
  #isCopiedHere({ start, sentBytes }: Usage, negligibleBytes: number): boolean {
    const leftBytes = headroomBytes(this.#setup);
    const foreignBytes = start.availableBytes - this.#availableBytes;
    const copiedBytes = Math.min(sentBytes, foreignBytes, start.headroomBytes - leftBytes);
    return foreignBytes >= sentBytes / 2 && copiedBytes > Math.max(negligibleBytes, leftBytes / 2);
  }

  get #marginBytes(): number {
    const reserveBytes = this.#setup.state?.disk?.reserveBytes ?? 0;
    return Math.min(reserveBytes * margin.reserveShare, margin.bytesMax);
  }

  /** The space that is free or holds the store, so that the node's own writes do not change it. */
  get #availableBytes(): number {
    const { state, pages, log } = this.#setup;
    return (state?.disk?.freeBytes?.() ?? 0) + (pages?.bytes ?? 0) + log.bytes;
  }

  #cancel(transfer: Transfer, code: "DISK_FULL" | "COMPACTED", why: string): void {
    const error = new EngineError(code, `a snapshot transfer was canceled, because ${why}`);
    this.#transfers.delete(transfer);
    this.#setup.counters.snapshotsCanceled += 1;
    this.#setup.logger.warn(error.message);
    transfer.cancel(error);
  }
}

/**
 * Checks that the rest of a snapshot fits beside the reserve. Its bytes are written twice, as a file
 * and as pages, and `writtenBytes` counts both.
 *
 * @throws EngineError `DISK_FULL`
 */
export function checkSpaceToReceive(
  disk: TransferDisk,
  { bytes }: Pick<SnapshotLabel, "bytes">,
  writtenBytes: number,
): void {
  const missingBytes = 2 * bytes - writtenBytes - headroomBytes(disk);
  // A much smaller snapshot brings the deletes that the reserve is kept for.
  if (missingBytes <= 0 || 2 * bytes <= (disk.state?.counts.fileBytes ?? 0)) return;
  throw new EngineError(
    "DISK_FULL",
    `a snapshot of ${mib(bytes)} needs twice that space besides the disk's reserve; ` +
      `free at least ${mib(missingBytes)}`,
  );
}

function headroomBytes({ state }: TransferDisk): number {
  const disk = state?.disk;
  return (disk?.freeBytes?.() ?? Number.POSITIVE_INFINITY) - (disk?.reserveBytes ?? 0);
}

function mib(bytes: number): string {
  return `${Math.ceil(bytes / MIB)} MiB`;
}
