import { checkInvariants } from "@d-engine/core/testing";
import type { Checker } from "./witness.js";

/**
 * Runs the core's own invariant checks after every step: indexes are ordered, roles agree with
 * votes, and nothing goes backward.
 */
export function nodeInvariants(): Checker {
  return {
    rule: "I9",
    stepped(_mirror, status, before) {
      try {
        checkInvariants(status, before);
        return undefined;
      } catch (error) {
        return error instanceof Error ? error.message : String(error);
      }
    },
  };
}
