/** Re-exports `@d-engine/jobs` from the main package. */
export * from "@d-engine/jobs";
