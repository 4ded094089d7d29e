import type { Prng } from "../../../harness/index.ts";

export type Argument = string | number | Buffer | null | object;
export type Command = [name: string, ...args: Argument[]];

const long = "x".repeat(5_000);
/** Two keys of each type, with names that the layout must escape or shorten. */
const keysByType = {
  string: ["s", "n", `${long}1`],
  hash: ["h", "h/\0é"],
  set: ["t", "", `${long}2`],
  list: ["l", Buffer.of(255, 0, 47)],
  zset: ["z", "z:2"],
};
const names = ["a", "b", "c", "ab", "", "ü", "7", "__proto__", `${long}a`, `y${long}`];
const values = [...names, Buffer.of(0, 200, 255), 1, -3, "007", "1.5", " 1", "12:34", null];
const patterns = ["*", "?", "a*", "*b", "[a-c]", "[^a]*", "h\\/*", "x*[12]", "z:?", "[c-a", "*/*"];
const limits = ["9223372036854775807", "-9223372036854775808", "9223372036854775808", "1", "-2"];

/**
 * Expiries lie on a grid of this step, so that two clocks agree on the nearest point. Durations take its
 * even points and dates its odd ones, so that `GT` and `LT` never depend on a millisecond.
 */
export const EXPIRY_STEP_MS = 3_600_000;

/**
 * The grammar of the commands, one per line. A word in lower case is drawn by `RandomCommands`. `a|b` is
 * a choice, a final `?` makes a word optional, a final `+` repeats it, and commas join words.
 */
const grammar = {
  string: `get key
    set key value NX|XX|nx? GET? EX,seconds|PX,ms|EXAT,date|PXAT,dateMs|KEEPTTL?
    set key value
    set key integer EX,seconds?
    set key value NX|XX|EX|KEEPTTL|other|PX,0|EX,x|EX,9223372036854775807+
    setnx key value
    setex key seconds|0|x value
    psetex key ms|-1 value
    getset key value
    getdel key
    getex key EX,seconds|PXAT,dateMs|PERSIST|KEEPTTL?
    mget any+
    mset key,value+ key?
    mset pairs
    msetnx key,value+
    append key _1|_é
    strlen key
    incr key
    decr key
    incrby key integer
    decrby key integer
    incrbyfloat key float
    set big limit
    incrby big limit
    decrby big limit`,
  any: `del any+
    unlink any
    exists any+
    touch any
    type any
    expire any seconds|-1|x NX|XX?
    pexpire any ms|0|9223372036854775807
    expireat any date|1 NX|XX|GT|LT|other? GT|XX?
    pexpireat any dateMs GT|LT?
    ttl any
    pttl any
    expiretime any
    pexpiretime any
    persist any
    rename any any
    renamenx any any
    ping value?
    echo value
    publish news value`,
  hash: `hset key name,value+ name?
    hset key name,value+
    hset key fields
    hmset key fields
    hsetnx key name value
    hget key name
    hmget key name+
    hgetall key
    hkeys key
    hvals key
    hlen key
    hexists key name
    hstrlen key name
    hdel key name+
    hincrby key name integer
    hincrby key big limit
    hincrbyfloat key name 0.5|-2|1e2|x
    hscan key 0 COUNT 1000 MATCH,pattern?`,
  set: `sadd key name+
    sadd key list
    srem key name+
    smembers key
    scard key
    sismember key name
    smismember key name+
    spop key 100|0|-1
    srandmember key 100|0|x
    smove key key name
    sunion key+
    sinter key+
    sdiff key+
    sscan key 0 COUNT 1000 MATCH,pattern?`,
  list: `lpush key name+
    rpush key name+
    rpush key list
    lpushx key value
    rpushx key value
    lpop key 0|2|-1?
    rpop key 1|3|1,1?
    llen key
    lrange key index index
    lrange key 0 -1
    lindex key index
    lset key index value
    ltrim key index|0|1 index|-1|-2
    lrem key index name
    lmove key key LEFT|right|up LEFT|RIGHT
    rpoplpush key key`,
  zset: `zadd key score,name+
    zadd key NX|XX|GT|LT? CH|GT|NX|INCR? score,name+ score?
    zadd key XX|LT? INCR score name
    zincrby key score name
    zrem key name+
    zcard key
    zscore key name
    zmscore key name+
    zcount key bound bound
    zrank key name
    zrevrank key name
    zrange key index index REV? WITHSCORES|LIMIT,0,1?
    zrange key bound bound BYSCORE REV? LIMIT,offset,index? WITHSCORES?
    zrevrange key index index WITHSCORES|REV?
    zrangebyscore key bound bound WITHSCORES? LIMIT,offset,index|LIMIT,1?
    zrevrangebyscore key bound bound LIMIT,offset,index?
    zremrangebyscore key bound bound
    zremrangebyrank key index index
    zpopmin key 0|2|-1?
    zpopmax key 2?
    zscan key 0 COUNT 1000 MATCH,pattern?`,
  database: `keys pattern
    scan 0 COUNT 1000 MATCH,pattern? TYPE,hash|TYPE,string?
    scan x|0,COUNT,0|0,MATCH
    dbsize
    select 0|0|1|16
    get key key
    hget key`,
};

type Group = keyof typeof grammar;

/** Draws commands on few keys, with a share of wrong types and invalid arguments. */
export class RandomCommands {
  readonly #random: Prng;
  readonly #startMs: number;

  constructor(random: Prng, startMs: number) {
    this.#random = random;
    this.#startMs = startMs;
  }

  /** `MULTI` cannot hold the commands on a whole database. */
  next(isInMulti: boolean): Command {
    const groups = Object.keys(grammar).filter((group) => group !== "database") as Group[];
    const group = !isInMulti && this.#random.chance(0.04) ? "database" : this.#random.pick(groups);
    const [name = "", ...words] = this.#random.pick(grammar[group].split(/\n\s*/)).split(" ");
    if (isInMulti && this.#random.chance(0.01)) return ["hget", "h"];
    const args = words.flatMap((word) => this.#expand(word, group));
    return [this.#random.chance(0.15) ? `${name}Buffer` : name, ...args];
  }

  #expand(word: string, group: Group): Argument[] {
    const random = this.#random;
    if (word.endsWith("?")) return random.chance(0.4) ? this.#expand(word.slice(0, -1), group) : [];
    if (word.endsWith("+")) {
      const times = Array.from({ length: random.pick([1, 1, 2, 4]) });
      return times.flatMap(() => this.#expand(word.slice(0, -1), group));
    }
    const parts = random.pick(word.split("|")).split(",");
    return parts.map((part) => this.#draw(part, group));
  }

  #draw(word: string, group: Group): Argument {
    const random = this.#random;
    const pick = (...choices: Argument[]): Argument => random.pick(choices);
    const any = (): Argument => pick(...Object.values(keysByType).flat());
    const steps = random.pick([2, 4, 6]);
    const dateMs = this.#startMs + (steps + 1) * EXPIRY_STEP_MS;
    const draws: Record<string, () => Argument> = {
      any,
      key: () =>
        group in keysByType && random.chance(0.93) ? pick(...keysByType[group as "set"]) : any(),
      name: () => pick(...names),
      list: () => [pick(...names), pick(...names)],
      value: () => pick(...values),
      pairs: () => pick({ s: 1, n: "two" }, new Map([["n", 5]])),
      fields: () => pick({ a: 1, ü: null }, new Map<unknown, unknown>([["b", Buffer.of(200)]])),
      pattern: () => pick(...patterns),
      integer: () => pick(1, 1, 5, -7, 0, "1.5", "+1", ""),
      limit: () => pick(...limits),
      // Versions differ on negative offsets.
      offset: () => pick(0, 0, 1, 3),
      float: () => pick(0.5, -1.25, "1e2", ".5", 3, "x", "inf"),
      index: () => (random.chance(0.02) ? "x" : pick(0, 0, 1, 2, 3, 7, 100, -1, -1, -2, -4, -100)),
      score: () =>
        random.chance(0.03) ? "nan" : pick(0, 1, 1, 2, -1, 2.5, -0.5, 1e6, "inf", "-inf"),
      bound: () =>
        pick("-inf", "-inf", "+inf", "+inf", 0, 1, "(1", "(0", 2.5, "(-0.5", "(inf", "x"),
      seconds: () => (steps * EXPIRY_STEP_MS) / 1000,
      ms: () => steps * EXPIRY_STEP_MS,
      date: () => dateMs / 1000,
      dateMs: () => dateMs,
    };
    return Object.hasOwn(draws, word) ? draws[word]!() : word;
  }
}
