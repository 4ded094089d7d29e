/** Internals for this repository's tests and tools. Not part of the public API. */
export { readEnvironment } from "./config/environment.js";
export { readFlags } from "./config/named-values.js";
export { resolveConfig } from "./config/resolve-config.js";
export { CONFIG_DEFAULTS } from "./config/schema.js";
export { readToml } from "./config/toml-file.js";
