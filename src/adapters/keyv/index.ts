/**
 * A Keyv store backed by d-engine. Start with {@link keyvStore}.
 * @module @d-engine/adapters/keyv
 */

export type { KeyvStore, KeyvStoreOptions } from "./keyv-store.js";
export { keyvStore } from "./keyv-store.js";
