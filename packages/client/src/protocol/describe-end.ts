import type { CallEnd } from "@d-engine/rpc";
import { CALL_STATUS, callStatusName } from "@d-engine/rpc";

/** Likely causes of the HTTP errors that a proxy returns in place of a node's response. */
const PROXY_CAUSES: ReadonlyMap<number, string> = new Map([
  [408, "a proxy timed out waiting for the request"],
  [413, "the request is too large for a proxy; raise its limit (client_max_body_size in nginx)"],
  [429, "a proxy limits the rate of requests"],
  [502, "a proxy could not reach the node, or lost its connection to it"],
  [503, "a proxy has no node available, or lost its connection to it"],
  [504, "a proxy timed out waiting for the node"],
]);

/** The HTTP status of a response that was not gRPC. Our framing and the gRPC library word it alike. */
export function httpStatusOf({ details }: CallEnd): number | undefined {
  const found = /^Received HTTP status code (\d{3})$/.exec(details);
  return found === null ? undefined : Number(found[1]);
}

/** One line that names the node, the status of the call, and the cause if it is known. */
export function describeEnd(address: string, end: CallEnd): string {
  return `${address}: ${callStatusName(end.code)}: ${reasonOf(end)}`;
}

function reasonOf(end: CallEnd): string {
  const cause = PROXY_CAUSES.get(httpStatusOf(end) ?? 0);
  if (cause !== undefined) return `${end.details}: ${cause}`;
  // Servers in Rust send this status without a message.
  if (end.details !== "" || end.code !== CALL_STATUS.UNIMPLEMENTED) return end.details;
  return "the server does not know this call; those in Rust have only the common contract of d-engine";
}
