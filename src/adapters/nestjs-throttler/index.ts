/**
 * A storage for `@nestjs/throttler` that shares hit counts across processes. Start with
 * {@link throttlerStorage}.
 * @module d-engine/adapters/nestjs-throttler
 */

export type {
  ThrottlerHits,
  ThrottlerStorage,
  ThrottlerStorageOptions,
} from "./throttler-storage.ts";
export { throttlerStorage } from "./throttler-storage.ts";
