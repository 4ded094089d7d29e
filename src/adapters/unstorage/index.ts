/**
 * An unstorage driver backed by d-engine. Start with {@link unstorageDriver}.
 * @module d-engine/adapters/unstorage
 */

export type { UnstorageDriver, UnstorageDriverOptions } from "./unstorage-driver.ts";
export { unstorageDriver } from "./unstorage-driver.ts";
