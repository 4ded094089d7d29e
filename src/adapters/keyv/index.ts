/**
 * A Keyv store backed by d-engine. Start with {@link keyvStore}.
 * @module d-engine/adapters/keyv
 */

export type { KeyvStore, KeyvStoreOptions } from "./keyv-store.ts";
export { keyvStore } from "./keyv-store.ts";
