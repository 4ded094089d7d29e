import { checkInvariants } from "../../raft/testing/check-invariants.ts";
import type { Checker } from "./witness.ts";

/** After every step, checks that indexes are ordered, roles match votes and nothing regresses. */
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
