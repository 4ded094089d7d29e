/** Re-exports `@d-engine/adapters/socket.io` from the main package. */
export * from "@d-engine/adapters/socket.io";
