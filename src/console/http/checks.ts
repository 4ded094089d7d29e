import { createHash, timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import type { Exchange } from "./exchange.ts";
import { HttpRefusal } from "./refusal.ts";

/** A cross-origin page cannot send this header without a CORS preflight, which we never grant. */
export const CONSOLE_HEADER = "x-d-engine-console";

/**
 * Rejects requests whose Host header does not name this node, to prevent DNS rebinding. An
 * attacker's page whose domain resolves to this address counts as same-origin and could read every
 * response. That attack cannot use an IP address or a name that the operator configured.
 */
export function checkHost({ headers }: Exchange, names: ReadonlySet<string>): void {
  const name = hostName(headers.host ?? "");
  if (isIP(name) !== 0 || name === "localhost" || name.endsWith(".localhost")) return;
  if (names.has(name)) return;
  const message =
    "the request's Host header does not match this server; use its IP address, or the name " +
    "that it listens on or advertises";
  throw new HttpRefusal(421, message);
}

/** Strips the port, and the brackets of an IPv6 address. */
export function hostName(host: string): string {
  const [, bracketed, plain] = /^(?:\[([^\]]*)\]|([^:]*))(?::\d+)?$/.exec(host) ?? [];
  return (bracketed ?? plain ?? "").toLowerCase();
}

/**
 * Requires every call, including reads, to be a JSON POST with our custom header. This keeps keys
 * out of URLs and blocks cross-site requests.
 */
export function checkCall({ method, headers }: Exchange): void {
  if (method !== "POST") {
    throw new HttpRefusal(405, "console API calls must use POST", { allow: "POST" });
  }
  if (headers[CONSOLE_HEADER] !== "1") {
    throw new HttpRefusal(403, `the header ${CONSOLE_HEADER}: 1 is missing`);
  }
  const site = headers["sec-fetch-site"] ?? "none";
  if (site !== "same-origin" && site !== "none") {
    throw new HttpRefusal(403, "cross-site requests are not allowed");
  }
  const [type = ""] = (headers["content-type"] ?? "").split(";", 1);
  if (type.trim().toLowerCase() !== "application/json") {
    throw new HttpRefusal(415, "the request's content type must be application/json");
  }
}

/**
 * Rejects calls from other origins where `checkCall` cannot: an application's CORS middleware may
 * grant the preflight, and browsers send `Sec-Fetch-Site` only over HTTPS and to localhost. They do
 * send `Origin` with every POST. `X-Forwarded-Host` proves nothing, because such a page can set it.
 */
export function checkOrigin({ headers }: Exchange, origins: ReadonlySet<string>): void {
  const { origin, host = headers[":authority"] } = headers;
  if (origin === undefined || headers["sec-fetch-site"] === "same-origin") return;
  if (origins.has(origin) || (URL.canParse(origin) && new URL(origin).host === host)) return;
  const message =
    `cross-site requests are not allowed: the page is at ${origin}, but the request's Host is ` +
    `${host ?? "missing"}; if a proxy has changed it, add the page's origin to the option origins`;
  throw new HttpRefusal(403, message);
}

const TOKEN_HEADER = "x-d-engine-console-token";

/** Requires the token from the URL that `d-engine console` printed, which other users cannot know. */
export function checkToken({ headers }: Exchange, token: string): void {
  const digest = (text: string): Buffer => createHash("sha256").update(text).digest();
  if (timingSafeEqual(digest(String(headers[TOKEN_HEADER] ?? "")), digest(token))) return;
  const message = "the token is missing or wrong; open the whole URL that d-engine console printed";
  throw new HttpRefusal(403, message);
}

/** Whether only this machine can reach a server that listens on `host`. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|::1)$/.test(host);
}

/** Whether the connection comes from this machine, for example from a tunnel or a local proxy. */
export function isLocal({ socket }: IncomingMessage): boolean {
  const address = socket.remoteAddress ?? "";
  return address === "::1" || /^(?:::ffff:)?127\./.test(address);
}
