import type { SessionFailure } from "@d-engine/codec";
import type { TransportFailure } from "../../protocol/client-transport.js";
import { engineCodeOfSessionNumber, leaderHintOf } from "../../protocol/wire-errors.js";

/** Converts an operation's error result to a `TransportFailure`. */
export function failureOfResult(result: SessionFailure): TransportFailure {
  const { code: number, message, leaderId, leaderAddress, retryAfterMs } = result;
  const code = engineCodeOfSessionNumber(number);
  if (code === "OUTCOME_UNKNOWN") return { kind: "deadline", message };
  if (code === undefined) {
    // An unknown error number from a newer version leaves the write's outcome unknown.
    return { kind: "refused", code: "OUTCOME_UNKNOWN", message: `error ${number}: ${message}` };
  }
  const leader = leaderHintOf(leaderId, leaderAddress);
  return { kind: "refused", code, message, leader, retryAfterMs };
}
