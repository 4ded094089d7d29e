/** Re-exports `@d-engine/adapters/nestjs` from the main package. */
export * from "@d-engine/adapters/nestjs";
