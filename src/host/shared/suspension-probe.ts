import type { GuestDirectory } from "../../member/server/local/guest-directory.ts";
import { isHolderSuspended } from "../../member/server/local/suspended.ts";

/** The minimum time between two checks. Without a pid, each one reads all of `/proc`. */
const checkMs = 500;

/** Measures for how long a lock's holder has been suspended without a break. */
export class SuspensionProbe {
  #checkedMs = Number.NEGATIVE_INFINITY;
  #sinceMs: number | undefined;

  /** Returns the time since the current suspension was first seen, or 0 if there is none. */
  async poll(directory: GuestDirectory, pid: number | undefined): Promise<number> {
    const nowMs = directory.system.clock.nowMs();
    if (nowMs - this.#checkedMs >= checkMs) {
      this.#checkedMs = nowMs;
      const isSuspended = await isHolderSuspended(directory, pid);
      this.#sinceMs = isSuspended ? (this.#sinceMs ?? nowMs) : undefined;
    }
    return this.#sinceMs === undefined ? 0 : this.#checkedMs - this.#sinceMs;
  }
}
