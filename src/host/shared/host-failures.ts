import { isResourceShortage } from "../../base/errno.ts";
import { isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { FINAL_CODES } from "../final-errors.ts";

/** The last host releases its ports only after the directory, so a successor tries this often. */
const bindAttemptsMax = 10;
/** A process gives up once the same page file has stopped its engine this often. */
const failedReadsMax = 3;
/** An automatic replacement removes a member, and adds it again well within this time. */
const removedMsMax = 10_000;
/** Refusals that are further apart belong to different removals. */
const refusalGapMsMax = 60_000;

/** Decides which failures of a host end the shared engine. After any other, the process tries again. */
export class HostFailures {
  readonly #clock: Pick<Clock, "nowMs">;
  #failedBinds = 0;
  /** How often each page file has stopped this process's engine. */
  readonly #failedReads = new Map<string, number>();
  #removed: { readonly firstMs: number; readonly lastMs: number } | undefined;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** Call when a host is serving. */
  served(): void {
    this.#failedBinds = 0;
  }

  /** Whether an error of a start is final. */
  isPermanent(error: unknown): boolean {
    if (!isEngineError(error) || isResourceShortage(error)) return false;
    if (error.code === "INVALID_ADDRESS") return ++this.#failedBinds >= bindAttemptsMax;
    if (error.code === "NODE_REMOVED") return this.#staysRemoved();
    // A newer process may host what this one cannot open, so a deploy must not end this one.
    return FINAL_CODES.has(error.code) && error.code !== "VERSION_MISMATCH";
  }

  /** Whether the engine would start again, only to stop with the same failure. */
  wouldRecur(failure: Error | undefined): boolean {
    if (!isEngineError(failure) || isResourceShortage(failure)) return false;
    const { code, message } = failure;
    if (code !== "STORAGE_IO_ERROR") return FINAL_CODES.has(code) && this.isPermanent(failure);
    // A bad sector fails every scrub. The error may come from a thread, which keeps only its text.
    const file = /\d+\.pages\b/.exec(message)?.[0];
    if (file === undefined) return false;
    const count = (this.#failedReads.get(file) ?? 0) + 1;
    this.#failedReads.set(file, count);
    return count >= failedReadsMax;
  }

  #staysRemoved(): boolean {
    const nowMs = this.#clock.nowMs();
    const known = this.#removed;
    const isSame = known !== undefined && nowMs - known.lastMs < refusalGapMsMax;
    this.#removed = { firstMs: isSame ? known.firstMs : nowMs, lastMs: nowMs };
    return nowMs - this.#removed.firstMs >= removedMsMax;
  }
}

/** Whether `restoreIfEmpty` has refused the store. An error from a thread keeps only its text. */
export function isOutdatedStoreError(error: unknown): boolean {
  return isEngineError(error, "INVALID_REQUEST") && error.message.startsWith("restoreIfEmpty ");
}
