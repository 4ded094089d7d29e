import { once } from "node:events";
import type { ChainableCommander, Redis, RedisOptions } from "ioredis";

/** Returns all that it has observed. */
type Scenario = (make: (options?: RedisOptions) => Redis) => Promise<unknown>;

const messageOf = (error: Error) => `${error.name}: ${error.message}`;

function record(redis: Redis, names: string, seen: unknown[]): void {
  for (const name of names.split(" ")) redis.on(name, (...args) => seen.push([name, ...args]));
}

/** What random commands do not reach: events, subscriptions, callbacks and other ways to call. */
export const SCENARIOS: Record<string, Scenario> = {
  async "connects, quits and connects again"(make) {
    const redis = make({ lazyConnect: true });
    const seen: unknown[] = [redis.status];
    for (const name of ["connecting", "connect", "ready", "close", "end"])
      redis.on(name, () => seen.push(name));
    await new Promise((resolve) => redis.connect(resolve));
    seen.push(redis.status, await redis.connect().catch(messageOf));
    const [count, reply] = await Promise.all([redis.incr("n"), redis.quit(), once(redis, "end")]);
    seen.push(count, reply, redis.status, await redis.get("n").catch(messageOf));
    await redis.connect();
    const last = redis.incr("n");
    redis.disconnect();
    await Promise.all([last, once(redis, "end")]);
    return [seen, await make({ lazyConnect: true }).get("n")];
  },

  async "delivers messages by channel and pattern"(make) {
    const [subscriber, publisher] = [make({ keyPrefix: "no:" }), make()];
    const seen: unknown[] = [];
    const replies: unknown[] = [];
    record(subscriber, "message messageBuffer pmessage pmessageBuffer", seen);
    replies.push(await subscriber.subscribe("a", "é", "a"), await subscriber.psubscribe("room:*"));
    replies.push(
      await subscriber.get("k").catch(messageOf),
      await subscriber.ping(),
      subscriber.mode,
    );
    const names = ["a", "room:1", "b", "é", "room", "room:é"];
    const sent = names.map((name, at) => publisher.publish(name, Buffer.of(97 + 30 * at)));
    // Unlike Redis, the adapter drops messages that are still on their way at an unsubscribe.
    const [counts] = await Promise.all([Promise.all(sent), once(subscriber, "messageBuffer")]);
    replies.push(counts, await subscriber.unsubscribe("a", "other"));
    replies.push(await publisher.publish("a", "lost"), await subscriber.psubscribe("x?[0-9]"));
    const last = new Promise((resolve) =>
      subscriber.on("pmessageBuffer", (_, __, m) => m.length === 0 && resolve(m)),
    );
    await Promise.all([publisher.publish("xab", "no"), publisher.publish("xa1", ""), last]);
    replies.push(
      await subscriber.punsubscribe("room:*", "x?[0-9]"),
      await subscriber.unsubscribe(),
    );
    return [seen, replies, await subscriber.get("k"), subscriber.mode];
  },

  async "calls back"(make) {
    const redis = make();
    const seen: unknown[] = [];
    const note = (error: Error | null | undefined, result: unknown) =>
      void seen.push([error && messageOf(error), result]);
    await redis.set("k", "v", note);
    await redis.incr("k", note).catch((error) => seen.push(error.command));
    await redis.pipeline().get("k", note).call("STRLEN", "k").exec(note);
    await redis.multi().get("k", note).exec(note);
    await redis.call("HSET", "h", "f", 1);
    seen.push(await redis.call("HGETALL", "h"), await redis.call("hgetall", "h"));
    return [seen, await redis.callBuffer("GET", ["k"]), await redis.pipeline().exec()];
  },

  async "runs transactions in all forms"(make) {
    const [redis, other] = [make(), make()];
    // The types of ioredis lack a `multi` inside a pipeline.
    const nested = redis.pipeline().incr("n") as ChainableCommander & Pick<Redis, "multi">;
    void nested.multi().hset("h", "f", 1).hgetall("h").exec();
    const seen: unknown[] = [await nested.get("n").exec()];
    seen.push(
      await redis
        .multi([
          ["incr", "n"],
          ["getBuffer", "n"],
        ])
        .exec(),
      await redis.multi().exec(),
    );
    seen.push(await redis.multi({ pipeline: false }), await redis.incr("n"), await other.get("n"));
    seen.push(await redis.exec(), await redis.exec().catch(messageOf));
    seen.push(await redis.multi({ pipeline: false }), await redis.incr("n"), await redis.discard());
    for (const isWatching of [true, false]) {
      await redis.watch("h");
      await other.hincrby("h", "f", 1);
      if (!isWatching) await redis.unwatch();
      seen.push(await redis.multi().incr("n").exec());
    }
    return seen;
  },

  async "keeps databases apart, and flushes them"(make) {
    const [zero, one] = [make(), make({ db: 1 })];
    await Promise.all([zero.sadd("k", "a"), one.set("k", 1), one.set("past", 1, "EXAT", 1)]);
    const seen: unknown[] = [
      await one.get("past"),
      await zero.spop("k"),
      await zero.sadd("k", "b"),
    ];
    seen.push(await zero.flushdb(), await zero.exists("k"), await one.scanStream().toArray());
    return [seen, await zero.flushall("ASYNC"), await one.dbsize()];
  },

  async "adds decimal fractions"(make) {
    const chain = make().pipeline();
    for (const by of [0.1, 0.2, "1e-3", -0.301]) chain.incrbyfloat("n", by);
    return await chain.exec();
  },
};
