import { EngineError } from "../../../../base/errors.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import { diskFull, rateLimited } from "../driver-errors.ts";
import type { Counters } from "../metrics/metrics.ts";
import type { DriverOptions } from "../options.ts";
import type { Gauge } from "../waiter.ts";
import type { CommandLimit } from "./command-size.ts";

/**
 * Selects the limits that apply to a proposal. `normal`: all of them. `renewal`: all except disk
 * space, because renewals keep existing leases alive (rule: disk-full). `upkeep`: none, because the
 * node issues a bounded number of maintenance commands, and lease expiry must not wait for free
 * space or lower load.
 */
export type Admission = "normal" | "renewal" | "upkeep";

export interface AdmissionControlSetup {
  readonly options: DriverOptions;
  readonly counters: Counters;
  readonly log?: Pick<LogStore, "hasRoomFor">;
  /** Returns the error that calls are currently rejected with, if any. */
  readonly notServing: () => Error | undefined;
  readonly commandBytesMax: number;
  readonly commandLimit?: (() => CommandLimit) | undefined;
  /** Whether writes are rejected because the disk is full. Reads are still served. */
  readonly diskFull: () => boolean;
  /** Returns the reason if writes are rejected because the log is too large. */
  readonly logFull: () => string | undefined;
}

/** Decides whether to admit a write. A write rejected here has no effect. */
export class AdmissionControl {
  readonly #setup: AdmissionControlSetup;
  readonly #waiting: Gauge;

  constructor(setup: AdmissionControlSetup, waiting: Gauge) {
    this.#setup = setup;
    this.#waiting = waiting;
  }

  /** Throws if a write of `bytes` bytes cannot be admitted. */
  check(bytes: number, admission: Admission): void {
    const refusal = this.#setup.notServing();
    if (refusal !== undefined) throw refusal;
    if (admission === "upkeep") return;
    this.#checkSize(bytes);
    if (admission === "normal") this.#checkSpace(bytes);
    this.#checkWaiting(bytes);
  }

  /** A command must fit the settings of every member (rule: member-limits). */
  #checkSize(bytes: number): void {
    const shared = this.#setup.commandLimit?.();
    const bytesMax = Math.min(this.#setup.commandBytesMax, shared?.bytesMax ?? Infinity);
    if (bytes <= bytesMax) return;
    const where = shared?.setBy === undefined ? "" : ` on node ${shared.setBy}`;
    const message =
      `the write is ${bytes} bytes, but requestBytesMax and segmentBytes allow at most ` +
      `${bytesMax}${where}; use smaller writes, or raise both settings on all members`;
    throw new EngineError("INVALID_REQUEST", message);
  }

  #checkSpace(bytes: number): void {
    const { options, counters, log, diskFull: isFull, logFull } = this.#setup;
    // A write that had to wait for disk space would block the renewals after it.
    if (isFull() || log?.hasRoomFor?.(this.#waiting.bytes + bytes) === false) {
      counters.diskFull += 1;
      throw diskFull();
    }
    const full = logFull();
    if (full === undefined) return;
    counters.logFull += 1;
    throw rateLimited(full, options.retryAfterMs);
  }

  #checkWaiting(bytes: number): void {
    const { options, counters } = this.#setup;
    const waiting = this.#waiting;
    if (waiting.count >= options.pendingProposalsMax) {
      counters.rateLimited += 1;
      const what = `${waiting.count} writes are already pending (pendingProposalsMax is ${options.pendingProposalsMax})`;
      throw rateLimited(what, options.retryAfterMs);
    }
    if (waiting.count > 0 && waiting.bytes + bytes > options.pendingProposalBytesMax) {
      counters.rateLimited += 1;
      const what = `${waiting.bytes} bytes of writes are already pending (pendingProposalBytesMax is ${options.pendingProposalBytesMax})`;
      throw rateLimited(what, options.retryAfterMs);
    }
  }
}
