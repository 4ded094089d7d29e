import type { ServerResponse } from "node:http";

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

/** Sends a complete response. */
export function sendBody(
  response: ServerResponse,
  status: number,
  contentType: string,
  body: string | Buffer,
): void {
  response.writeHead(status, {
    ...PAGE_HEADERS,
    "content-type": contentType,
    "content-length": Buffer.byteLength(body),
  });
  response.end(response.req.method === "HEAD" ? undefined : body);
}

export function sendJson(response: ServerResponse, status: number, value: unknown): void {
  sendBody(response, status, "application/json; charset=utf-8", `${JSON.stringify(value)}\n`);
}

/** Starts a server-sent event stream. */
export function beginEvents(response: ServerResponse): void {
  response.writeHead(200, {
    ...PAGE_HEADERS,
    "content-type": "text/event-stream; charset=utf-8",
    // Compression middleware would hold events back.
    "cache-control": "no-store, no-transform",
    // Otherwise nginx and similar proxies buffer events until they have a few KiB.
    "x-accel-buffering": "no",
  });
  response.flushHeaders();
}
