/** Re-exports `@d-engine/adapters/ioredis` from the main package. */
export * from "@d-engine/adapters/ioredis";
