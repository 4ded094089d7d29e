/**
 * Loads Keyv's test suite. Our Vitest setup also resolves dependencies with the `import` condition,
 * so `json-bigint` gets a module namespace where it expects a function. Patch the require cache to
 * fix that.
 */
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const path = require.resolve("bignumber.js");
const loaded: unknown = require(path);
const cached = require.cache[path];
if (cached !== undefined && typeof loaded === "object" && loaded !== null && "default" in loaded) {
  cached.exports = loaded.default;
}

export const { default: keyvTestSuite, keyvIteratorTests } = await import("@keyv/test-suite");
