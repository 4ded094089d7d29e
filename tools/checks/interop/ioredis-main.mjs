/** A process of `ioredis-takeover.test.ts`. All its commands go through one object. */

import { SharedEngine } from "d-engine";
import { redisClass } from "d-engine/adapters/ioredis";
import { serveCalls } from "../../harness/serve-calls.ts";

const Redis = redisClass(SharedEngine.start(String(process.argv[2])).then((one) => one.client()));
const redis = new Redis();

export class RedisCalls {
  /**
   * @param {string} name
   * @param {(string | number)[]} args
   */
  send(name, args) {
    return redis.call(name, args);
  }

  /** @param {(string | number)[][]} commands */
  async multi(commands) {
    const outcomes = (await redis.multi(commands).exec()) ?? [];
    return outcomes.map(([error, result]) => error?.message ?? result);
  }

  /**
   * Increments `key` without a pause, until it has reached `total`. Returns the counts that it got.
   * @param {string} key
   * @param {number} total
   */
  async countTo(key, total) {
    const counts = [await redis.incr(key)];
    while (Number(counts.at(-1)) < total) counts.push(await redis.incr(key));
    return counts;
  }
}

serveCalls([new RedisCalls()]);
