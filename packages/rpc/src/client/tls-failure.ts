import { lastError } from "./no-connection.js";

/** Known reasons of a broken handshake, and what can be done about each. The first that fits counts. */
const waysOut: readonly (readonly [RegExp, string])[] = [
  [/wrong version number|packet length too long/i, "does the node use TLS?"],
  [/altnames/i, "set serverName (--server-name)"],
  [/expired/i, "renew the node's certificate"],
  [
    /self.signed|unable to (?:get|verify)/i,
    "pass the CA certificate that signed the node's certificate as ca (--ca)",
  ],
  [
    /alert|ECONNRESET|disconnected before/i,
    "does the node require a client certificate (--cert, --key)?",
  ],
];

/**
 * Extracts the reason from the details of a call that failed to connect. Returns an empty string without one.
 * @internal
 */
export function connectFailure(details: string): string {
  const text = lastError(details);
  // OpenSSL packs its reason in numbers, functions and source files.
  return /^[0-9A-F]+:error:[0-9A-F]+:[^:]*:[^:]*:([^:]+)/.exec(text)?.[1] ?? text;
}

/** Why a connection over TLS did not come about, as the gRPC library told it, in one line. */
export function tlsFailure(details: string): string | undefined {
  const line = connectFailure(details);
  if (line === "") return undefined;
  const wayOut = waysOut.find(([pattern]) => pattern.test(line))?.[1];
  return wayOut === undefined ? line : `${line}; ${wayOut}`;
}
