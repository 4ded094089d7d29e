/** Re-exports `@d-engine/client` from the main package. */
export * from "@d-engine/client";
