import type { Redis as IoRedis } from "ioredis";
import { isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { RedisClient } from "./redis-client.ts";
import { refuse } from "./refusals.ts";
import { ReplyError } from "./reply.ts";
import { Source } from "./source.ts";

/** Options for `redisClass`. */
export interface RedisClassOptions {
  /**
   * Prefix of the keys in the store, and of the names of channels. Classes with the same prefix act like
   * one Redis server.
   * @defaultValue "redis/"
   */
  readonly prefix?: string;
}

/**
 * The class of ioredis, which also has the names of its module. The types come from the `ioredis`
 * package, so they list commands that are refused, too.
 */
export type RedisClass = typeof IoRedis & {
  readonly default: RedisClass;
  readonly Redis: RedisClass;
  /** The error of a command that was refused, and has had no effect. */
  readonly ReplyError: new (
    message: string,
  ) => Error;
};

const checkRedisClass = declareCall("redisClass", {
  client: isClient,
  options: isOptions<RedisClassOptions>({ prefix: isText }),
});

/**
 * Returns a class with the shape of ioredis, whose objects keep their data in the engine. Its
 * constructor ignores the address. With a promise of a client, objects can be created at once, and their
 * commands wait for it.
 *
 * The commands of one object take effect in the order of the calls, awaited or not. Each command and
 * each `multi` is atomic across processes, and is durable before its reply. docs/ioredis.md lists the
 * commands and the limits.
 *
 * A command rejects with a `ReplyError` where Valkey would, and if it needs Lua, streams or blocking.
 * If the engine fails it, it rejects with an `EngineError`, whose `outcome` says whether it may still take
 * effect.
 *
 * @example
 * const Redis = redisClass(engine.client());
 * const redis = new Redis(process.env.REDIS_URL ?? "");
 * await redis.set("codes:ann", "482913", "EX", 60); // deleted after 60 seconds
 * console.log(await redis.multi().incr("visits").sadd("visitors", "ann").exec());
 * @throws EngineError `INVALID_REQUEST` if an argument is invalid
 */
export function redisClass(
  client: EngineClient | PromiseLike<EngineClient>,
  options: RedisClassOptions = {},
): RedisClass {
  checkRedisClass({ client, options });
  const source = new Source(client, options?.prefix ?? "redis/");
  class Redis extends RedisClient {
    static readonly default = Redis;
    static readonly Redis = Redis;
    static readonly ReplyError = ReplyError;
    static readonly Cluster = Cluster;

    constructor(...args: unknown[]) {
      super(source, args);
    }

    static createClient(...args: unknown[]): Redis {
      return new Redis(...args);
    }

    duplicate(override?: object): Redis {
      return new Redis({ ...this.options, ...override });
    }
  }
  return Redis as unknown as RedisClass;
}

/** Libraries test their connections with `instanceof Redis.Cluster`, so it must be a class. */
class Cluster {
  constructor() {
    refuse("Redis.Cluster", "use new Redis(), which works in a d-engine cluster too");
  }
}
