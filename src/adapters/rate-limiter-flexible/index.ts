/**
 * A limiter for rate-limiter-flexible that shares its points across processes. Start with
 * {@link rateLimiter}.
 * @module @d-engine/adapters/rate-limiter-flexible
 */

export type { RateLimiterOptions } from "./rate-limiter.js";
export { rateLimiter } from "./rate-limiter.js";
