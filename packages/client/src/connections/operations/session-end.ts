import type { CallEnd } from "@d-engine/rpc";
import { CALL_STATUS } from "@d-engine/rpc";
import { describeEnd } from "../../protocol/describe-end.js";

/**
 * How the stream of a session ended.
 * - `unknown`: the node does not know sessions.
 * - `refused`: it does not want another one now.
 * - `over`: anything else, a proper end included.
 */
export interface SessionEnd {
  readonly kind: "unknown" | "refused" | "over";
  /** One line: which node, and what happened. */
  readonly message: string;
}

export function sessionEndOf(address: string, end: CallEnd): SessionEnd {
  const { code } = end;
  if (code === CALL_STATUS.OK) return { kind: "over", message: `${address}: the session ended` };
  const message = describeEnd(address, end);
  if (code === CALL_STATUS.UNIMPLEMENTED) return { kind: "unknown", message };
  return { kind: code === CALL_STATUS.RESOURCE_EXHAUSTED ? "refused" : "over", message };
}
