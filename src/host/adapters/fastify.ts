/** Re-exports `@d-engine/adapters/fastify` from the main package. */
export * from "@d-engine/adapters/fastify";
