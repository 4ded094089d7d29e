/** One of two application processes, which exchange messages through d-engine or Valkey. */
import { SharedEngine } from "d-engine";
import { redisClass } from "d-engine/adapters/ioredis";
import { channel } from "d-engine/coordination";
import { answerRequests } from "../asked-process.ts";
import { median } from "../judge/statistics.ts";
import { peer } from "../peers/peer-packages.ts";
import {
  PIPELINE_SETS,
  type RedisRequest,
  type RedisTarget,
  ROUND_MESSAGES,
  SUBSCRIBERS,
  VALUE_BYTES,
} from "./redis-requests.ts";

interface Pipeline {
  set(key: string, value: string): unknown;
  exec(): Promise<readonly (readonly [unknown, unknown])[] | null>;
}

interface Redis {
  pipeline(): Pipeline;
  publish(name: string, value: string): Promise<unknown>;
  subscribe(name: string): Promise<unknown>;
  on(event: "message", listener: () => void): unknown;
}

interface Store {
  pipeline(): Pipeline;
  publisher(name: string): () => Promise<unknown>;
  subscribe(name: string, onMessage: () => void): Promise<unknown>;
}

const value = "v".repeat(VALUE_BYTES);
let store: Store;
let onPong: (() => void) | undefined;

async function open(target: RedisTarget): Promise<Store> {
  if (target.kind === "valkey") {
    const Valkey = peer<new (port: number, host: string) => Redis>("ioredis");
    const connect = () => new Valkey(target.port, "127.0.0.1");
    const redis = connect();
    return {
      pipeline: () => redis.pipeline(),
      publisher: (name) => () => redis.publish(name, value),
      subscribe(name, onMessage) {
        const subscriber = connect();
        subscriber.on("message", onMessage);
        return subscriber.subscribe(name);
      },
    };
  }
  const client = (await SharedEngine.start(target.dataDir)).client();
  const redis = new (redisClass(client))();
  return {
    pipeline: () => redis.pipeline(),
    publisher(name) {
      const named = channel(client, name);
      return () => named.publish(value);
    },
    async subscribe(name, onMessage) {
      void consume(await channel(client, name).subscribe(), onMessage);
    },
  };
}

async function consume(events: AsyncIterable<{ kind: string }>, onMessage: () => void) {
  for await (const { kind } of events) {
    if (kind === "missed") throw new Error("a subscriber has missed messages");
    onMessage();
  }
}

async function serve(): Promise<void> {
  const pong = store.publisher("pong");
  await store.subscribe("ping", () => void pong());
  let received = 0;
  const count = (): void => {
    if (++received % (SUBSCRIBERS * ROUND_MESSAGES) === 0) void pong();
  };
  for (let at = 0; at < SUBSCRIBERS; at++) await store.subscribe("news", count);
}

/** Calls `send` and waits for the other process, again and again. Returns the duration of each round. */
async function rounds(durationMs: number, send: () => void): Promise<number[]> {
  if (onPong === undefined) await store.subscribe("pong", () => onPong?.());
  return await timesOf(durationMs, () => {
    return new Promise<void>((resolve) => {
      onPong = resolve;
      send();
    });
  });
}

async function timesOf(durationMs: number, work: () => Promise<void>): Promise<number[]> {
  const times: number[] = [];
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
    const startMs = performance.now();
    await work();
    times.push(performance.now() - startMs);
  }
  return times;
}

function perSecond(timesMs: readonly number[]): number {
  return (1000 * timesMs.length) / timesMs.reduce((sum, ms) => sum + ms);
}

async function runPipeline(): Promise<void> {
  const pipeline = store.pipeline();
  for (let at = 0; at < PIPELINE_SETS; at++)
    pipeline.set(`key:${Math.floor(Math.random() * 10_000)}`, value);
  for (const [error] of (await pipeline.exec())!) if (error !== null) throw error;
}

answerRequests<RedisRequest, number>(async (request) => {
  if (request.kind === "open") store = await open(request.target);
  else if (request.kind === "serve") await serve();
  else if (request.kind === "pipelines")
    return perSecond(await timesOf(request.durationMs, runPipeline));
  else if (request.kind === "delay") {
    const ping = store.publisher("ping");
    return (1000 * median(await rounds(request.durationMs, () => void ping()))) / 2;
  } else {
    const publish = store.publisher("news");
    const sendRound = (): void => {
      for (let at = 0; at < ROUND_MESSAGES; at++) void publish();
    };
    return ROUND_MESSAGES * perSecond(await rounds(request.durationMs, sendRound));
  }
  return 0;
});
