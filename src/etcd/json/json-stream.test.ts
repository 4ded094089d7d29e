import { describe, expect, it, vi } from "vitest";
import { PROGRAM } from "../../member/node/kv-node/caller.ts";
import type { HttpCall } from "../../member/node/streams/http-call.ts";
import { Watch, WatchResponseSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import type { InTurns } from "./json-parts.ts";
import { FED_MESSAGES_MAX, JsonStream } from "./json-stream.ts";

const inTurns: InTurns = async (parts) => {
  for (;;) {
    const part = parts.next();
    if (part.done === true) return part.value;
    await Promise.resolve();
  }
};

const onBug = (error: unknown): never => {
  throw error;
};

const answerOf = (watchId: bigint, keys: number): Uint8Array => {
  const events = Array.from({ length: keys }, () => ({ kv: { key: new Uint8Array(1_000) } }));
  return toBinary(WatchResponseSchema, create(WatchResponseSchema, { watchId, events }));
};

it("keeps messages in order after one that is slow to encode, then ends the response", async () => {
  const told: string[] = [];
  const ended = new Promise<void>((resolve) => {
    const http: HttpCall = {
      ...{ method: "POST", path: "/", query: "", body: new Uint8Array(0), connection: "1" },
      ...{ caller: PROGRAM, authority: "", headers: { get: () => [] } },
      signal: new AbortController().signal,
      reserve: () => undefined,
      setHeader: () => undefined,
      answer: () => undefined,
      write: (_, part) => told.push(JSON.parse(part).result.watch_id),
      end: resolve,
      drop: () => undefined,
    };
    const stream = new JsonStream(http, Watch.method.watch, { inTurns, onBug });
    for (const [id, keys] of [1, 500, 1].entries()) stream.send(answerOf(BigInt(id + 1), keys));
    stream.end();
  });
  expect(told).toEqual(["1"]);
  await ended;
  expect(told).toEqual(["1", "2", "3"]);
});

describe("a JSON stream", () => {
  function open() {
    const gone = new AbortController();
    const http = {
      ...{ method: "POST", path: "/", query: "", body: new Uint8Array(0), connection: "1" },
      ...{ caller: PROGRAM, authority: "", headers: { get: () => [] }, signal: gone.signal },
      ...{ reserve: vi.fn(), answer: vi.fn(), write: vi.fn(), end: vi.fn(), drop: vi.fn() },
      setHeader: vi.fn(),
    };
    const service = { received: vi.fn(), inputEnded: vi.fn(), closed: vi.fn() };
    const setup = { inTurns: vi.fn(inTurns) as InTurns, onBug: vi.fn() };
    const stream = new JsonStream(http, Watch.method.watch, setup);
    stream.begin(() => service);
    return { gone, http, service, setup, stream };
  }
  const requests = (length: number) => Array.from({ length }, () => new Uint8Array(0));

  it("delivers request messages in batches", async () => {
    const { service, setup, stream } = open();
    await stream.feed(requests(3 * FED_MESSAGES_MAX));
    expect(setup.inTurns).toHaveBeenCalledTimes(2);
    expect(service.received).toHaveBeenCalledTimes(3 * FED_MESSAGES_MAX);
    expect(service.inputEnded).toHaveBeenCalledOnce();
  });

  it("delivers nothing while paused, and stops waiting when the caller disconnects", async () => {
    const { gone, service, stream } = open();
    service.received.mockImplementation(() => stream.setPaused(true));
    const feeding = stream.feed(requests(5));
    await new Promise(setImmediate);
    expect(service.received).toHaveBeenCalledTimes(1);
    stream.setPaused(false);
    await new Promise(setImmediate);
    gone.abort();
    await feeding;
    expect(service.received).toHaveBeenCalledTimes(2);
  });

  it("uses its gRPC method's path, so that a follower can forward it", () => {
    expect(open().stream.path).toBe("/etcdserverpb.Watch/Watch");
  });

  it("reports a failed deferred write and aborts the response instead of ending it normally", async () => {
    const { http, setup, stream } = open();
    const failure = new Error("cannot write");
    http.write.mockImplementation(() => {
      throw failure;
    });
    stream.send(answerOf(1n, 500));
    stream.end();
    await new Promise(setImmediate);
    expect(setup.onBug.mock.calls).toEqual([[failure, stream.path]]);
    expect([http.drop.mock.calls.length, http.end.mock.calls.length]).toEqual([1, 0]);
  });
});
