import type { WriteOutcome } from "../write-outcome.ts";
import type { LeaseStore } from "./lease-store.ts";

/** A time command only carries a timestamp, which has already advanced the clock by this point. */
export function applyTime({ revision }: LeaseStore): WriteOutcome {
  return { succeeded: true, revision, existed: false };
}
