import type { HttpCall } from "../../member/node/streams/http-call.ts";

/**
 * Whether the caller may use the gateway. Clients other than browsers send no origin, or that of
 * the server.
 */
export function isOriginAllowed(headers: HttpCall["headers"], origins: readonly string[]): boolean {
  const origin = headers.get("origin")[0]?.toString();
  if (origin === undefined || origins.includes("*") || origins.includes(origin)) return true;
  return origin.replace(/^\w+:\/\/|\/$/g, "") === headers.get("host")[0];
}

/** Adds etcd's CORS headers to the response, if the caller's origin is one of `origins`. */
export function addCorsHeaders(call: HttpCall, origins: readonly string[]): void {
  const origin = origins.includes("*") ? "*" : `${call.headers.get("origin")[0]}`;
  if (!origins.includes(origin)) return;
  call.setHeader("access-control-allow-origin", origin);
  call.setHeader("access-control-allow-methods", "POST, GET, OPTIONS, PUT, DELETE");
  call.setHeader("access-control-allow-headers", "accept, content-type, authorization");
  if (origin !== "*") call.setHeader("vary", "origin");
}
