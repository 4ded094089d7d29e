/**
 * The ioredis API on top of d-engine. Start with {@link redisClass}.
 * @module d-engine/adapters/ioredis
 */

export type { RedisClass, RedisClassOptions } from "./redis-class.ts";
export { redisClass } from "./redis-class.ts";
