/** Re-exports `@d-engine/adapters/express-session` from the main package. */
export * from "@d-engine/adapters/express-session";
