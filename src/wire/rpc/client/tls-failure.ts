import { lastError } from "./no-connection.ts";

const untrusted = /self.signed|unable to (?:get|verify)/i;

/** Known TLS handshake errors and their fixes. The first match wins. */
const hints: readonly (readonly [RegExp, string])[] = [
  [/wrong version number|packet length too long/i, "does the node use TLS?"],
  [/altnames/i, "set serverName (--server-name)"],
  [/expired/i, "renew the node's certificate"],
  [untrusted, "pass the CA certificate that signed the node's certificate as ca (--ca)"],
  [
    /alert|ECONNRESET|disconnected before/i,
    "does the node require a client certificate (--cert, --key)?",
  ],
];

/**
 * Extracts the reason from the details of a call that failed to connect. Returns an empty string if
 * there is none.
 * @internal
 */
export function connectFailure(details: string): string {
  const text = lastError(details);
  // OpenSSL wraps the reason in error numbers, function names and source locations.
  return /^[0-9A-F]+:error:[0-9A-F]+:[^:]*:[^:]*:([^:]+)/.exec(text)?.[1] ?? text;
}

/** Describes a TLS connection failure in one line, with a suggested fix if one is known. */
export function tlsFailure(details: string, caIsNotPem = false): string | undefined {
  const line = connectFailure(details);
  if (line === "") return undefined;
  if (caIsNotPem && untrusted.test(line)) {
    return `${line}; tls.ca contains no PEM certificate: pass the contents of a PEM file, not its path`;
  }
  const hint = hints.find(([pattern]) => pattern.test(line))?.[1];
  return hint === undefined ? line : `${line}; ${hint}`;
}
