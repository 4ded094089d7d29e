/** Re-exports `@d-engine/adapters/express-rate-limit` from the main package. */
export * from "@d-engine/adapters/express-rate-limit";
