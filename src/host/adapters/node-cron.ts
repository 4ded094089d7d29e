/** Re-exports `@d-engine/adapters/node-cron` from the main package. */
export * from "@d-engine/adapters/node-cron";
