import type { ReceivedHeaders } from "../../wire/rpc/call-types.ts";

/**
 * Size and age at which a long-lived request is replaced, so that a proxy does not cut it off.
 * @internal
 */
export interface RequestLimits {
  /** Maximum request body size, including gRPC framing. Applies only when a proxy is detected. */
  readonly bytesMax: number;
  /** Age at which a request in use is replaced. Applies with or without a proxy. */
  readonly ageMsMax: number;
}

/** Fits common proxy defaults: 1 MiB per body (nginx), 15 s (Envoy) and 60 s (Traefik). */
export const PROXY_LIMITS: RequestLimits = Object.freeze({
  bytesMax: 1024 * 1024,
  ageMsMax: 10_000,
});

/** Limits for the local socket, where there can be no proxy. */
export const NO_LIMITS: RequestLimits = Object.freeze({
  bytesMax: Number.POSITIVE_INFINITY,
  ageMsMax: Number.POSITIVE_INFINITY,
});

/**
 * Whether a response may have passed through a proxy. A node sends none of the headers checked
 * here, and a proxy must add `date` to a response that lacks it (RFC 9110, section 6.6.1). HAProxy
 * does not add it, but does not limit request sizes either. The gRPC library sends `date`, so nodes
 * that use it count as proxied, which is safe.
 */
export function isProxied(headers: ReceivedHeaders): boolean {
  return ["date", "server", "via"].some((name) => headers.get(name).length > 0);
}
