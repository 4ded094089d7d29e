import { inspect, isDeepStrictEqual } from "node:util";
import type { Redis } from "ioredis";
import { Prng } from "../../../harness/index.ts";
import { type Command, EXPIRY_STEP_MS, RandomCommands } from "./random-commands.ts";

type Mode = "unawaited" | "pipeline" | "array" | "multi" | "watched";
type Outcome = [error: Error | null, result?: unknown];

const modes: Mode[] = ["unawaited", "unawaited", "pipeline", "array", "multi", "watched"];
const unordered = /^(?:smembers|spop|srandmember|sunion|sinter|sdiff|keys)$/;

/**
 * Sends the same random commands to both objects, which must start empty. Returns a description of the
 * first difference, if there is one.
 */
export async function compareReplies(theirs: Redis, ours: Redis, seed: number, rounds: number) {
  const random = new Prng(seed);
  const startMs = Math.floor(Date.now() / 1000) * 1000;
  const commands = new RandomCommands(random, startMs);
  for (let round = 0; round < rounds; round++) {
    const mode = random.pick(modes);
    const isInMulti = mode === "multi" || mode === "watched";
    const batch = Array.from({ length: random.pick([1, 2, 5, 20]) }, () =>
      commands.next(isInMulti),
    );
    const [expected, got] = await Promise.all(
      [theirs, ours].map(async (redis) => {
        const outcomes = await send(redis, mode, batch).catch((error: Error) => shown(error));
        if (!Array.isArray(outcomes)) return [outcomes];
        return (outcomes as Outcome[]).map(([error, ...results], at) => [
          error && shown(error),
          ...results.map((result) => comparable(batch[at]![0], result, startMs)),
        ]);
      }),
    );
    const at = expected!.findIndex((one, at) => !isDeepStrictEqual(one, got![at]));
    if (at < 0 && got!.length === expected!.length) continue;
    const difference = {
      seed,
      round,
      mode,
      command: batch[at],
      expected: expected![at],
      got: got![at],
    };
    return inspect(
      { ...difference, before: batch.slice(0, at) },
      { depth: 6, maxStringLength: 12, breakLength: 160 },
    );
  }
  return undefined;
}

async function send(redis: Redis, mode: Mode, batch: readonly Command[]): Promise<unknown> {
  const call = (target: object, [name, ...args]: Command) =>
    Reflect.get(target, name).apply(target, args);
  if (mode === "unawaited") {
    const sent = batch.map((command) => call(redis, command) as Promise<unknown>);
    return await Promise.all(
      sent.map((one) =>
        one.then(
          (result) => [null, result],
          (error) => [error],
        ),
      ),
    );
  }
  if (mode === "array") return await redis.pipeline([...batch]).exec();
  if (mode === "watched") {
    await redis.watch("n", "l");
    await Promise.allSettled([batch.length === 2 ? redis.rpush("l", "a") : redis.incr("big")]);
  }
  const chain = mode === "pipeline" ? redis.pipeline() : redis.multi();
  for (const command of batch) call(chain, command);
  return await chain.exec();
}

function shown(error: Error & { previousErrors?: Error[] }): object {
  return { [`${error.name}: ${error.message}`]: true, previous: error.previousErrors?.map(shown) };
}

/** Removes what Redis leaves open: the order of a set, and the time between two clocks. */
function comparable(method: string, result: unknown, startMs: number): unknown {
  const name = method.replace(/Buffer$/, "");
  if (/^p?(?:ttl|expiretime)$/.test(name) && Number(result) >= 0) {
    const ms = Number(result) * (name[0] === "p" ? 1 : 1000);
    return `${Math.round((name.endsWith("ttl") ? ms : ms - startMs) / EXPIRY_STEP_MS)} steps`;
  }
  // ioredis rounds after each digit.
  if (typeof result === "number" && !Number.isSafeInteger(result)) return result.toPrecision(12);
  if (unordered.test(name)) return sorted(result as unknown[], 1);
  if (!name.endsWith("scan")) return result;
  const [cursor, items] = result as [unknown, unknown[]];
  return [cursor, sorted(items, name === "hscan" || name === "zscan" ? 2 : 1)];
}

function sorted(items: readonly unknown[], width: number): string[] {
  const texts = items.map((item) => JSON.stringify(item));
  return texts.flatMap((_, at) => (at % width ? [] : texts.slice(at, at + width).join())).sort();
}
