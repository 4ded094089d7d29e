import type { WriteOutcome } from "../write-outcome.js";
import type { LeaseStore } from "./lease-store.js";

/** A time command only carries a timestamp, which has already advanced the clock by this point. */
export function applyTime({ revision }: LeaseStore): WriteOutcome {
  return { succeeded: true, revision, existed: false };
}
