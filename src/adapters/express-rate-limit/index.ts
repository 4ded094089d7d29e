/**
 * An express-rate-limit store that shares hit counts across processes. Start with
 * {@link rateLimitStore}.
 * @module d-engine/adapters/express-rate-limit
 */

export type { RateLimitHits, RateLimitStore, RateLimitStoreOptions } from "./rate-limit-store.ts";
export { rateLimitStore } from "./rate-limit-store.ts";
