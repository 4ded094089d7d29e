/** Re-exports `@d-engine/adapters/keyv` from the main package. */
export * from "@d-engine/adapters/keyv";
