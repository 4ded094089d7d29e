/** Re-exports `@d-engine/adapters/redlock` from the main package. */
export * from "@d-engine/adapters/redlock";
