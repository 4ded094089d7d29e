/** Re-exports `@d-engine/adapters/nestjs-throttler` from the main package. */
export * from "@d-engine/adapters/nestjs-throttler";
