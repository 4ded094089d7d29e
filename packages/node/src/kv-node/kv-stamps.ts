import { stampOf } from "@d-engine/codec";
import type { StampSource } from "../driver/cluster-time.js";

/** Gives the driver the store's timestamps, from which it derives cluster time. */
export function kvStamps(store: { readonly lastStampMs: number }): StampSource {
  return {
    stampOf,
    get lastStampMs() {
      return store.lastStampMs;
    },
  };
}
