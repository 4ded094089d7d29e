import { CALL_STATUS, callStatusName } from "../../wire/rpc/call-status.ts";
import type { CallEnd } from "../../wire/rpc/call-types.ts";

/** Likely causes of the HTTP errors that a proxy returns instead of a node's response. */
const PROXY_CAUSES: ReadonlyMap<number, string> = new Map([
  [408, "a proxy timed out waiting for the request"],
  [413, "the request is too large for a proxy; raise its limit (client_max_body_size in nginx)"],
  [429, "a proxy is rate limiting requests"],
  [502, "a proxy could not reach the node, or lost its connection to it"],
  [503, "a proxy has no node available, or lost its connection to it"],
  [504, "a proxy timed out waiting for the node"],
]);

/** Extracts the HTTP status of a non-gRPC response from our error text or the gRPC library's. */
export function httpStatusOf({ details }: CallEnd): number | undefined {
  const found = /^Received HTTP status code (\d{3})$/.exec(details);
  return found === null ? undefined : Number(found[1]);
}

/** Formats the node's address, the call's status and the cause, if known, as one line. */
export function describeEnd(address: string, end: CallEnd): string {
  return `${address}: ${callStatusName(end.code)}: ${reasonOf(end)}`;
}

function reasonOf(end: CallEnd): string {
  const cause = PROXY_CAUSES.get(httpStatusOf(end) ?? 0);
  if (cause !== undefined) return `${end.details}: ${cause}`;
  // Rust servers send this status without a message.
  if (end.details !== "" || end.code !== CALL_STATUS.UNIMPLEMENTED) return end.details;
  return "the server does not implement this method; Rust servers support only the upstream d-engine API";
}
