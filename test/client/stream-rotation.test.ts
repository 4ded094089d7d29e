import { beforeEach, describe, expect, it } from "vitest";
import type { OperationRequest } from "../../src/client/connections/operations/operation-call.ts";
import { OperationLink } from "../../src/client/connections/operations/operation-link.ts";
import {
  NO_LIMITS,
  PROXY_LIMITS,
  type RequestLimits,
} from "../../src/client/connections/request-limits.ts";
import type {
  TransportAnswer,
  TransportCallOptions,
} from "../../src/client/protocol/client-transport.ts";
import {
  type RunningKvNode,
  startLeader,
} from "../../src/member/node/driver/testing/start-kv-node.ts";
import { encodePut } from "../../src/wire/codec/put-command.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { endedBy, OperationStreamWire, type WireStream } from "./operation-stream-wire.ts";

const MIB = 2 ** 20;
const slab = new Slab();

let running: RunningKvNode;
let wire: OperationStreamWire;
let link: OperationLink;
/** The outcome of each call, in completion order. */
let outcomes: string[];
/** The revision of each acknowledged write, by key. */
let revisions: Map<string, number>;
/** Callbacks that complete the unary fallback calls. */
let unaryCalls: (() => void)[];

beforeEach(async () => {
  running = await startLeader();
  begin(PROXY_LIMITS);
});

describe("operation stream rotation by size", () => {
  it.each([
    { valueBytes: 300, count: 8_000 },
    { valueBytes: 10_000, count: 300 },
    { valueBytes: 600_000, count: 5 },
  ])(
    "keeps each HTTP/2 request within 1 MiB when values are $valueBytes bytes long",
    async (load) => {
      const keys = Array.from({ length: load.count }, (_, at) => `k${at}`);
      for (const key of keys) put(key, load.valueBytes);
      while (outcomes.length < keys.length) await settle();
      expect(keys.map((key) => revisions.get(key))).toEqual(keys.map((_, at) => at + 1));
      expect(Math.max(...wire.streams.map(bodyBytes))).toBeLessThanOrEqual(MIB);
      expect(wire.streams.length).toBeLessThanOrEqual(6);
      await settle();
      expect(wire.streams.filter(({ state }) => state === "open")).toEqual([wire.newest]);
    },
  );

  it("does not happen on a direct connection", async () => {
    wire.headers = {};
    for (const key of ["a", "b", "c"]) put(key, 600_000);
    await settle();
    expect(revisions.size).toBe(3);
    expect(wire.streams).toHaveLength(1);
  });

  it("holds back writes, but not reads, until the writes on the old stream complete", async () => {
    const resume = await stalledAfterFirstWrite();
    put("b", 600_000);
    put("c", 600_000);
    put("d");
    await settle();
    get("read");
    await settle();
    expect(outcomes).toEqual(["a answered", "read answered"]);
    resume();
    await settle();
    expect(Object.fromEntries(revisions)).toEqual({ a: 1, b: 2, c: 3, d: 4 });
  });

  it("reports a write as not sent if it times out while held back", async () => {
    const resume = await stalledAfterFirstWrite();
    put("b", 600_000);
    put("c", 600_000, { timeoutMs: 100 });
    await running.clock.advance(200);
    resume();
    await settle();
    expect(outcomes).toEqual(["a answered", "c unreachable", "b answered"]);
    expect(running.store.revision).toBe(2);
  });

  it("sends an oversized write as a unary call, in order with the writes before and after it", async () => {
    const resume = await stalledAfterFirstWrite();
    put("b");
    put("large", MIB);
    put("c");
    await settle();
    expect(unaryCalls).toHaveLength(0);
    resume();
    await settle();
    expect(outcomes).toEqual(["a answered", "b answered"]);
    unaryCalls[0]?.();
    await settle();
    expect(outcomes.slice(2)).toEqual(["large refused", "c answered"]);
  });

  it("drops cancellations that would exceed the size limit", async () => {
    const bytesMax = 100_000;
    begin({ ...PROXY_LIMITS, bytesMax });
    await stalledAfterFirstWrite();
    const first = wire.newest;
    const aborts = Array.from({ length: 3_000 }, () => new AbortController());
    for (const { signal } of aborts) put("k", 10, { signal });
    await settle();
    for (const abort of aborts) {
      abort.abort();
      await running.clock.turn();
    }
    expect(bodyBytes(first)).toBeGreaterThan(bytesMax - 100);
    expect(bodyBytes(first)).toBeLessThanOrEqual(bytesMax);
  });
});

describe("operation stream rotation by age", () => {
  it("replaces an active stream every ten seconds, even without a proxy", async () => {
    wire.headers = {};
    await writeEverySecond(35);
    expect(revisions.size).toBe(35);
    expect(wire.streams.map(({ state }) => state)).toEqual(["over", "over", "over", "open"]);
  });

  it("does not happen when no request limits apply", async () => {
    begin(NO_LIMITS);
    await writeEverySecond(35);
    expect(wire.streams).toHaveLength(1);
  });
});

describe("a replacement stream that fails to open", () => {
  it("leaves the old stream in use", async () => {
    await writeEverySecond(1);
    wire.refusal = endedBy("RESOURCE_EXHAUSTED");
    await writeEverySecond(15);
    expect(revisions.size).toBe(15);
    expect(outcomes).toHaveLength(16);
    expect(unaryCalls).toHaveLength(0);
    wire.refusal = undefined;
    await writeEverySecond(2);
    expect(wire.streams[0]?.state).toBe("over");
  });

  it("fails the calls that do not fit on the old stream only after in-flight writes complete", async () => {
    const resume = await stalledAfterFirstWrite();
    wire.refusal = endedBy("UNAVAILABLE", "Received HTTP status code 502");
    put("b", 600_000);
    put("c", 600_000);
    await settle();
    expect(outcomes).toEqual(["a answered"]);
    resume();
    await settle();
    expect(outcomes).toEqual(["a answered", "b answered", "c unreachable"]);
    expect(link.takesCalls).toBe(false);
  });

  it("is reset if the node never sends its hello message", async () => {
    await writeEverySecond(1);
    wire.isGreeting = false;
    await writeEverySecond(10);
    wire.isGreeting = true;
    await writeEverySecond(8);
    expect(wire.streams.map(({ state }) => state)).toEqual(["over", "canceled", "open"]);
  });
});

describe("an old stream after rotation", () => {
  it("loses only its own calls when it breaks", async () => {
    await stalledAfterFirstWrite();
    put("b", 600_000);
    put("c", 600_000);
    await settle();
    wire.streams[0]?.break("cut");
    await settle();
    expect(outcomes).toEqual(["a answered", "b lost", "c answered"]);
  });

  it("is reset if it hangs, so that it does not block later writes forever", async () => {
    await stalledAfterFirstWrite();
    put("b", 600_000, { timeoutMs: 1_000 });
    put("c", 600_000);
    await running.clock.advance(6_000);
    expect(outcomes).toEqual(["a answered", "b deadline", "c answered"]);
    expect(wire.streams[0]?.state).toBe("canceled");
  });
});

function begin(requestLimits: RequestLimits): void {
  outcomes = [];
  revisions = new Map();
  unaryCalls = [];
  wire = new OperationStreamWire(running.clock, running.node);
  wire.headers = { server: "nginx" };
  link = new OperationLink({
    address: "node",
    open: wire.open,
    clock: running.clock,
    random: { next: () => 0.5 },
    options: {
      helloTimeoutMs: 500,
      silenceTimeoutMs: 2_000,
      idleTimeoutMs: 2_000,
      answerBytesMax: MIB,
      requestLimits,
    },
    callUnary: () =>
      new Promise<TransportAnswer>((resolve) => {
        const failure = { kind: "refused", code: "INVALID_REQUEST", message: "413" } as const;
        unaryCalls.push(() => resolve({ kind: "failed", failure }));
      }),
    onSilent: () => undefined,
  });
}

/** Writes `a`, then stalls the first stream. Returns a function that resumes it. */
async function stalledAfterFirstWrite(): Promise<() => void> {
  put("a");
  await settle();
  return wire.newest.stall();
}

async function writeEverySecond(count: number): Promise<void> {
  for (let at = 0; at < count; at += 1) {
    put(`k${at}`);
    await settle();
    await running.clock.advance(1_000);
  }
}

function put(key: string, valueBytes = 1, options?: Partial<TransportCallOptions>): void {
  const command = encodePut(slab, Buffer.from(key), new Uint8Array(valueBytes));
  call(key, { kind: "write", command }, options);
}

function get(key: string): void {
  call(key, { kind: "read", keys: [Buffer.from(key)], consistency: "eventual" });
}

function call(
  key: string,
  request: OperationRequest,
  options?: Partial<TransportCallOptions>,
): void {
  void link.call(request, { timeoutMs: 30_000, ...options }).then((answer) => {
    outcomes.push(`${key} ${answer.kind === "answered" ? answer.kind : answer.failure.kind}`);
    if (answer.kind === "answered" && "existed" in answer.result) {
      revisions.set(key, answer.result.revision);
    }
  });
}

/** Each gRPC message has a prefix of five bytes. */
function bodyBytes({ sent }: WireStream): number {
  return sent.reduce((sum, message) => sum + 5 + message.length, 0);
}

async function settle(): Promise<void> {
  for (let round = 0; round < 12; round += 1) {
    await running.clock.turn();
    await new Promise((resolve) => setImmediate(resolve));
  }
}
