/** Re-exports `@d-engine/coordination` from the main package. */
export * from "@d-engine/coordination";
