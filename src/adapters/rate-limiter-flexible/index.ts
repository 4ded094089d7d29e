/**
 * A limiter for rate-limiter-flexible that shares its points across processes. Start with
 * {@link rateLimiter}.
 * @module d-engine/adapters/rate-limiter-flexible
 */

export type { RateLimiterOptions } from "./rate-limiter.ts";
export { rateLimiter } from "./rate-limiter.ts";
