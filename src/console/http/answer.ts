import type { ServerResponse } from "node:http";
import type { HttpHeaders } from "./refusal.ts";

/**
 * Security headers: the browser may load and run only our own files. Browsers that support Trusted
 * Types also block any attempt to turn a string into markup.
 */
const PAGE_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; " +
    "img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
    "require-trusted-types-for 'script'; trusted-types 'none'",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "cache-control": "no-store",
};

/** A complete response. */
export interface Reply {
  readonly status: number;
  readonly headers: HttpHeaders;
  readonly body: string;
}

export function replyOf(status: number, type: string, body: string, more?: HttpHeaders): Reply {
  const content = { "content-type": type, "content-length": String(Buffer.byteLength(body)) };
  return { status, headers: { ...PAGE_HEADERS, ...content, ...more }, body };
}

export function jsonReply(status: number, value: unknown, more?: HttpHeaders): Reply {
  return replyOf(status, "application/json; charset=utf-8", `${JSON.stringify(value)}\n`, more);
}

export function textReply(status: number, line: string): Reply {
  return replyOf(status, "text/plain; charset=utf-8", `${line}\n`);
}

const eventsType = "text/event-stream; charset=utf-8";

/** Replaces an event stream. It tells the page that all is well, and to ask again later. */
export const POLL_REPLY = replyOf(200, eventsType, "event: poll\ndata: {}\n\n");

/** Starts a server-sent event stream. */
export function beginEvents(response: ServerResponse): void {
  response.writeHead(200, {
    ...PAGE_HEADERS,
    "content-type": eventsType,
    // Compression middleware would hold events back.
    "cache-control": "no-store, no-transform",
    // Otherwise nginx and similar proxies buffer events until they have a few KiB.
    "x-accel-buffering": "no",
  });
  response.flushHeaders();
}
