/** Re-exports `@d-engine/testing` from the main package. */
export * from "@d-engine/testing";
