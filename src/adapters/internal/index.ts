/** Internals for this repository's packages. Applications must not use them. */
export { RedisImport } from "../ioredis/store/redis-import.ts";
