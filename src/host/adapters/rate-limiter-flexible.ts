/** Re-exports `@d-engine/adapters/rate-limiter-flexible` from the main package. */
export * from "@d-engine/adapters/rate-limiter-flexible";
