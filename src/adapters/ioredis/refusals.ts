import { fail } from "./reply.ts";

const recipes = "d-engine/coordination";
export const INSTEAD_OF_LUA = `use multi, or a lock or transact from ${recipes}; for BullMQ, use bullmqBackend`;

/** What to use instead of each command that the adapter lacks. */
const advice: Readonly<Record<string, string>> = {
  "eval eval_ro evalsha evalsha_ro fcall fcall_ro function script": INSTEAD_OF_LUA,
  "xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim":
    "use queue from d-engine/jobs, or client.watch",
  "blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin":
    "use queue from d-engine/jobs, whose workers wait for jobs",
  "wait waitaof": "remove the call, because each write is durable before its reply",
  "spublish ssubscribe sunsubscribe": "use publish and subscribe",
  pubsub: "use the number that publish returns",
  "bitcount bitfield bitfield_ro bitop bitpos getbit setbit pfadd pfcount pfmerge": "use a set",
  "getrange lcs setrange substr": "use get and set, with watch and multi if they must be atomic",
  "linsert lmpop lpos sort sort_ro": "use lrange, or a sorted set",
  "sdiffstore sintercard sinterstore sunionstore": "use sdiff, sinter or sunion",
  "hexpire hexpireat hgetdel hgetex hpersist hpexpire hpexpireat hpttl hsetex httl":
    "use a key for each field",
  hrandfield: "use hkeys",
  "zdiff zdiffstore zinter zintercard zinterstore zmpop zrandmember zrangestore zunion zunionstore":
    "use zrange",
  "zlexcount zrangebylex zremrangebylex zrevrangebylex": "use client.range, which sorts by bytes",
  "geoadd geodist geohash geopos georadius georadiusbymember geosearch geosearchstore":
    "keep this data in Redis or in your database",
  "copy dump migrate move randomkey restore swapdb": "use scan, and the commands of each type",
  "acl bgrewriteaof bgsave cluster command config debug failover hello lastsave latency memory module monitor object readonly readwrite replicaof reset role save shutdown slaveof slowlog":
    "use the engine's settings and the d-engine command",
};

export const REFUSED: ReadonlyMap<string, string> = new Map(
  Object.entries(advice).flatMap(([names, instead]) =>
    names.split(" ").map((name) => [name, instead] as const),
  ),
);

/** @throws ReplyError that names what is missing, and what to use instead */
export function refuse(what: string, instead: string): never {
  fail(`d-engine does not support ${what}; ${instead}`);
}
