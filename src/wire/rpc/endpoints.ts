import { EngineError } from "../../base/errors.ts";

/** A parsed `host:port`. In text form, an IPv6 host is in brackets. @internal */
export interface HostPort {
  readonly host: string;
  readonly port: number;
  /** The canonical form, used to compare addresses. */
  readonly text: string;
}

/** Options for `parseHostPort`. @internal */
export interface ParseHostPortOptions {
  /** Pass 0 for a listen address, where the OS may choose the port. @defaultValue 1 */
  readonly portMin?: 0 | 1;
}

/**
 * Maximum number of endpoints. Each costs a connection, and no sensible cluster has more nodes.
 * @internal
 */
export const endpointsMax = 64;

const shape =
  /^(?:http:\/\/)?(?<host>\[[0-9a-fA-F:.]+\]|[A-Za-z0-9_](?:[A-Za-z0-9._-]*)):(?<port>\d{1,5})\/?$/;

/**
 * Parses `host:port` or `http://host:port`, and throws `INVALID_ADDRESS` for anything else. `https`
 * is rejected because TLS is configured per client, not per endpoint.
 * @internal
 */
export function parseHostPort(text: string, options: ParseHostPortOptions = {}): HostPort {
  if (typeof text !== "string") {
    throw invalidAddress(`an endpoint must be a string, got ${typeof text}`);
  }
  const groups = shape.exec(text.trim())?.groups;
  if (groups === undefined) {
    const why = /^https:/i.test(text) ? "to use TLS, set the option tls (--tls); " : "";
    throw invalidAddress(
      `"${text}" is not an address: ${why}write it as host:port, for example 127.0.0.1:9081`,
    );
  }
  const { host = "", port: digits = "" } = groups;
  const port = Number(digits);
  const portMin = options.portMin ?? 1;
  if (port < portMin || port > portMax) {
    throw invalidAddress(`"${text}": the port must be between ${portMin} and ${portMax}`);
  }
  return { host: host.replace(/^\[|\]$/g, ""), port, text: `${host.toLowerCase()}:${port}` };
}

/**
 * Parses a list of endpoints into canonical addresses, keeping their order and removing duplicates.
 * @internal
 */
export function parseEndpoints(endpoints: readonly string[]): readonly string[] {
  if (endpoints.length === 0) {
    throw invalidAddress("no endpoint given; give at least one node as host:port");
  }
  if (endpoints.length > endpointsMax) {
    throw invalidAddress(`${endpoints.length} endpoints given, at most ${endpointsMax} allowed`);
  }
  const [first = ""] = endpoints;
  if (endpoints.length === 1 && isSocket(first)) return [first];
  return [...new Set(endpoints.map((endpoint) => parseHostPort(endpoint).text))];
}

/**
 * Whether an endpoint is `unix:PATH`, the socket through which local processes reach the engine
 * that owns a data directory. A client of such a socket contacts no other address.
 * @internal
 */
export function isSocket(endpoint: string): boolean {
  return endpoint.startsWith("unix:");
}

const portMax = 65_535;

function invalidAddress(message: string): EngineError {
  return new EngineError("INVALID_ADDRESS", message);
}
