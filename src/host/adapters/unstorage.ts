/** Re-exports `@d-engine/adapters/unstorage` from the main package. */
export * from "@d-engine/adapters/unstorage";
