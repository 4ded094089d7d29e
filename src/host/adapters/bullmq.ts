/** Re-exports `@d-engine/adapters/bullmq` from the main package. */
export * from "@d-engine/adapters/bullmq";
