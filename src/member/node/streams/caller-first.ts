import { isEngineError } from "../../../base/errors.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";
import type { Caller } from "../kv-node/caller.ts";
import type { LocalNode } from "../kv-node/local-node.ts";
import type { ServeUnary } from "./served-call.ts";

type Node = Pick<LocalNode, "auth" | "read" | "status">;

/**
 * Requests up to this size go straight to their handler, which checks the caller itself. They
 * decode in microseconds, and the right error depends on their contents: etcd reports a missing key
 * before a missing user, and an eventual read is rejected without contacting the leader.
 */
export const UNCHECKED_BYTES_MAX = 1_024;

/** Wraps a method so that it authenticates the caller before decoding a large request. */
export function callerFirst(node: Node, serve: ServeUnary): ServeUnary {
  return (request, call) => {
    if (request.length <= UNCHECKED_BYTES_MAX) return serve(request, call);
    const checking = checkCaller(node, call);
    return checking === undefined
      ? serve(request, call)
      : checking.then(() => serve(request, call));
  };
}

/**
 * Returns `undefined` if the call can proceed immediately. Otherwise this node may not have applied
 * the caller's token yet, so it catches up with the leader and checks again. If there is no leader,
 * the decision is left to the handler.
 *
 * Rejects with `UNAUTHENTICATED` or any error of a linearizable read.
 */
export function checkCaller(
  node: Node,
  call: DeadlineOptions & { readonly caller: Caller },
): Promise<void> | undefined {
  const { caller } = call;
  if (isUser(node, caller) || node.status().leaderId === undefined) return undefined;
  const { signal, timeoutMs } = call;
  return node
    .read([], { consistency: "linearizable", signal, timeoutMs })
    .then(() => node.auth.checkUser(caller));
}

function isUser({ auth }: Node, caller: Caller): boolean {
  try {
    auth.checkUser(caller);
    return true;
  } catch (error) {
    if (isEngineError(error)) return false;
    throw error;
  }
}
