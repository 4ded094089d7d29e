import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallEnd } from "../../../wire/rpc/call-types.ts";
import { describeEnd } from "../../protocol/describe-end.ts";

/**
 * How an operation stream ended.
 * - `unknown`: the node does not support operation streams.
 * - `refused`: the node is not accepting more streams right now.
 * - `over`: any other reason, including a normal close.
 */
export interface OperationStreamEnd {
  readonly kind: "unknown" | "refused" | "over";
  /** A one-line description with the node's address and the cause. */
  readonly message: string;
}

export function operationStreamEndOf(address: string, end: CallEnd): OperationStreamEnd {
  const { code } = end;
  if (code === CALL_STATUS.OK)
    return { kind: "over", message: `${address}: the operation stream ended` };
  const message = describeEnd(address, end);
  if (code === CALL_STATUS.UNIMPLEMENTED) return { kind: "unknown", message };
  return { kind: code === CALL_STATUS.RESOURCE_EXHAUSTED ? "refused" : "over", message };
}
