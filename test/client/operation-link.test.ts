import { beforeEach, describe, expect, it } from "vitest";
import { OperationLink } from "../../src/client/connections/operations/operation-link.ts";
import { PROXY_LIMITS } from "../../src/client/connections/request-limits.ts";
import type {
  TransportAnswer,
  TransportRequest,
} from "../../src/client/protocol/client-transport.ts";
import {
  type RunningKvNode,
  startLeader,
} from "../../src/member/node/driver/testing/start-kv-node.ts";
import type { GrpcLimits } from "../../src/member/server/wire/limits.ts";
import { encodePut } from "../../src/wire/codec/put-command.ts";
import { decodeSessionRequest } from "../../src/wire/codec/session-request-decoder.ts";
import { encodeSessionResponse } from "../../src/wire/codec/session-response-encoder.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { endedBy, OperationStreamWire } from "./operation-stream-wire.ts";

type Carried = Exclude<TransportRequest, { readonly kind: "metadata" }>;

const slab = new Slab();
const bytes = (text: string): Uint8Array => Buffer.from(text);

let running: RunningKvNode;
let wire: OperationStreamWire;
let link: OperationLink;
let silences: number;
let answers: string[];

beforeEach(async () => {
  running = await startLeader();
  answers = [];
  silences = 0;
  begin();
});

describe("calls made in one event-loop iteration", () => {
  it("are sent as one message", async () => {
    call("a", put("a"));
    await settle();
    for (let at = 0; at < 20; at += 1) call(`${at}`, put(`${at}`));
    await settle();
    expect(wire.streams).toHaveLength(1);
    expect(operationsOf(wire.newest.sent[1])).toHaveLength(20);
    expect(wire.newest.sent).toHaveLength(2);
    expect(answers).toHaveLength(21);
    expect(answers.every((answer) => answer.endsWith(" answered"))).toBe(true);
  });

  it.each([
    { what: "in parts to a local host", address: "unix:host", syncMs: 80, sizes: [12, 12, 6] },
    { what: "in parts of at least 8", address: "unix:host", syncMs: 1, sizes: [8, 8, 8, 6] },
    { what: "together if the disk is slow", address: "unix:host", syncMs: 400, sizes: [30] },
    { what: "together over the network", address: "node", syncMs: 80, sizes: [30] },
  ])("are sent $what when each takes time to make", async ({ address, syncMs, sizes }) => {
    begin({}, address);
    running.storage.automatic = false;
    call("timed", put("timed"));
    await settle();
    await running.clock.advance(syncMs);
    running.storage.automatic = true;
    running.storage.sync();
    await settle();
    const names = Array.from({ length: 30 }, (_, at) => `${at}`);
    for (const name of names) {
      call(name, put(name));
      running.clock.stall(1);
    }
    await settle();
    expect(wire.newest.sent.slice(1).map((sent) => operationsOf(sent).length)).toEqual(sizes);
    expect(answers.slice(1)).toEqual(names.map((name) => `${name} answered`));
  });

  it("are queued in order when they exceed the limit on operations in flight", async () => {
    begin({ sessionOperationsMax: 4 });
    running.storage.automatic = false;
    for (let at = 0; at < 10; at += 1) call(`${at}`, put(`${at}`));
    await settle();
    expect(running.node.driver.metrics().pendingProposals).toBe(4);
    for (let round = 0; round < 3; round += 1) {
      running.storage.sync();
      await settle();
    }
    expect(answers).toEqual(Array.from({ length: 10 }, (_, at) => `${at} answered`));
    expect(running.store.revision).toBe(10);
  });

  it("are split across messages when they exceed the byte limits", async () => {
    begin({ sessionBytesMax: 5_000, requestBytesMax: 3_000 });
    for (let at = 0; at < 10; at += 1) call(`${at}`, put(`${at}`, "v".repeat(1_000)));
    await settle();
    expect(answers).toHaveLength(10);
    expect(wire.newest.sent.every((message) => message.length <= 3_000)).toBe(true);
  });

  it("are queued when they exceed the limit on bytes in flight", async () => {
    begin({ sessionBytesMax: 5_000 });
    running.storage.automatic = false;
    for (let at = 0; at < 10; at += 1) call(`${at}`, put(`${at}`, "v".repeat(1_000)));
    await settle();
    expect(running.node.driver.metrics().pendingProposals).toBe(4);
    running.storage.automatic = true;
    running.storage.sync();
    await settle();
    await settle();
    expect(answers).toHaveLength(10);
  });

  it("fall back to a unary call for any call that exceeds the message size limit", async () => {
    begin({ requestBytesMax: 3_000 });
    call("large", put("k", "v".repeat(3_000)));
    call("small", put("k", "v"));
    await settle();
    expect(answers).toEqual(["large elsewhere", "small answered"]);
  });
});

describe("an abandoned call", () => {
  it('fails as "deadline" if it was sent and as "unreachable" if it was still queued', async () => {
    begin({ sessionOperationsMax: 1 });
    running.storage.automatic = false;
    call("sent", put("a"), { timeoutMs: 50 });
    call("queued", put("b"), { timeoutMs: 50 });
    call("patient", put("c"), { timeoutMs: 5_000 });
    await running.clock.advance(60);
    expect(answers).toEqual(["queued unreachable", "sent deadline"]);
    running.storage.automatic = true;
    running.storage.sync();
    await settle();
    // The queued write was never sent, so it is never applied.
    expect(answers.at(-1)).toBe("patient answered");
    expect(keys()).toEqual(["a", "c"]);
  });

  it("fails immediately on abort and is canceled on the node", async () => {
    running.storage.automatic = false;
    const abort = new AbortController();
    call("sent", put("a"), { signal: abort.signal });
    await settle();
    expect(running.node.driver.metrics().pendingProposals).toBe(1);
    call("queued", put("b"), { signal: abort.signal });
    abort.abort();
    await settle();
    expect(answers).toEqual(["sent aborted", "queued unreachable"]);
    expect(running.node.driver.metrics().pendingProposals).toBe(0);
    expect(link.isIdle).toBe(true);
  });

  it("leaves nothing in the queue, even after 1,000 aborts", async () => {
    begin({ sessionOperationsMax: 1 });
    running.storage.automatic = false;
    call("first", put("k"));
    await settle();
    for (let at = 0; at < 1_000; at += 1) {
      const abort = new AbortController();
      call("x", put("k"), { signal: abort.signal });
      abort.abort();
    }
    call("last", put("z"));
    running.storage.automatic = true;
    running.storage.sync();
    await settle();
    expect(answers.filter((answer) => answer === "x unreachable")).toHaveLength(1_000);
    expect(answers.at(-1)).toBe("last answered");
    expect(running.store.revision).toBe(2);
  });
});

describe("a failing operation stream", () => {
  it("loses only the calls already sent, and the next call opens a new stream", async () => {
    begin({ sessionOperationsMax: 2 });
    running.storage.automatic = false;
    for (const name of ["a", "b", "c"]) call(name, put(name));
    await settle();
    wire.newest.break("cut");
    await settle();
    expect(answers).toEqual(["a lost", "b lost", "c unreachable"].sort(byOutcome));
    running.storage.automatic = true;
    running.storage.sync();
    call("d", put("d"));
    await settle();
    expect(answers.at(-1)).toBe("d answered");
    expect(wire.streams).toHaveLength(2);
  });

  it("is reopened with exponential backoff if it keeps failing", async () => {
    wire.refusal = endedBy("UNAVAILABLE");
    const openedAt: number[] = [];
    for (let ms = 0; ms < 3_000; ms += 5) {
      const before = wire.streams.length;
      call("x", put("k"));
      await settle();
      if (wire.streams.length > before) openedAt.push(ms);
      await running.clock.advance(5);
    }
    expect(new Set(answers)).toEqual(new Set(["x unreachable"]));
    const pauses = openedAt.slice(1).map((ms, at) => ms - (openedAt[at] as number));
    expect(pauses.length).toBeGreaterThan(6);
    expect(pauses.length).toBeLessThan(16);
    expect(Math.max(...pauses)).toBeLessThanOrEqual(505);
    expect(pauses.at(-1)).toBeGreaterThanOrEqual(250);
    wire.refusal = undefined;
    await running.clock.advance(500);
    call("y", put("k"));
    await settle();
    expect(answers.at(-1)).toBe("y answered");
  });

  it.each([
    { name: "a malformed message", message: Uint8Array.of(0xff, 0xff) },
    {
      name: "a result with an unknown id",
      message: encodeSessionResponse({
        results: [{ kind: "write", id: 99, succeeded: true, revision: 1, existed: false }],
      }),
    },
  ])("is canceled by the client when the node sends $name", async ({ message }) => {
    running.storage.automatic = false;
    call("a", put("a"));
    await settle();
    wire.newest.receive(message);
    await settle();
    expect(answers).toEqual(["a lost"]);
    expect(wire.newest.state).toBe("canceled");
  });

  it("fails a write with INVALID_RESPONSE if the result has the wrong type", async () => {
    running.storage.automatic = false;
    call("a", put("a"));
    await settle();
    wire.newest.receive(
      encodeSessionResponse({ results: [{ kind: "read", id: 1, more: false, values: [] }] }),
    );
    await settle();
    expect(answers).toEqual(["a refused INVALID_RESPONSE"]);
  });
});

it("fails a read whose response has fewer values than keys", async () => {
  wire.deaf = true;
  call("a", { kind: "read", keys: [bytes("a"), bytes("b")], consistency: undefined });
  await settle();
  const one = { kind: "read", id: 1, values: [undefined] } as const;
  wire.newest.receive(encodeSessionResponse({ results: [{ ...one, more: false }] }));
  call("b", { kind: "read", keys: [bytes("a"), bytes("b")], consistency: undefined });
  await settle();
  const parts = [
    { ...one, id: 2, more: true },
    { ...one, id: 2, more: false },
  ];
  wire.newest.receive(encodeSessionResponse({ results: parts }));
  await settle();
  expect(answers).toEqual(["a refused INVALID_RESPONSE", "b answered"]);
});

describe("a node's silence", () => {
  it("triggers pings, then fails the in-flight calls as lost", async () => {
    running.storage.automatic = false;
    call("a", put("a"), { timeoutMs: 60_000 });
    await settle();
    wire.mute = true;
    await running.clock.advance(3_100);
    expect(answers).toEqual(["a lost"]);
    expect(silences).toBe(1);
    expect(wire.newest.state).toBe("canceled");
    const pings = wire.newest.sent.map((message) => decodeSessionRequest(message, slab).ping);
    expect(pings.filter((ping) => ping !== undefined)).toEqual([1, 2]);
  });

  it("is not reported while the node responds to pings", async () => {
    running.storage.automatic = false;
    call("a", put("a"), { timeoutMs: 60_000 });
    await running.clock.advance(20_000);
    expect(answers).toEqual([]);
    running.storage.automatic = true;
    running.storage.sync();
    await settle();
    expect(answers).toEqual(["a answered"]);
  });

  it("is not reported after the client process stalls, because pending input is read first", async () => {
    running.storage.automatic = false;
    call("a", put("a"), { timeoutMs: 60_000 });
    await settle();
    running.clock.stall(10_000);
    await running.clock.advance(100);
    expect(answers).toEqual([]);
  });

  it("fails the call as unreachable if the node has not yet sent its hello message", async () => {
    wire.mute = true;
    call("a", put("a"));
    await running.clock.advance(510);
    expect(answers).toEqual(["a unreachable"]);
    expect(silences).toBe(1);
    expect(running.store.revision).toBe(0);
  });
});

describe("an idle operation stream", () => {
  it("is closed, then reopened by the next call", async () => {
    call("a", put("a"));
    await running.clock.advance(1_000);
    expect(wire.newest.state).toBe("open");
    await running.clock.advance(3_000);
    expect(wire.newest.state).toBe("over");
    call("b", put("b"));
    await settle();
    expect(answers).toEqual(["a answered", "b answered"]);
    expect(wire.streams).toHaveLength(2);
  });

  it("leaves no timers after it closes", async () => {
    const before = running.clock.pending;
    call("a", put("a"));
    await running.clock.advance(10_000);
    expect(wire.newest.state).toBe("over");
    expect(running.clock.pending).toBeLessThanOrEqual(before + 1);
  });
});

describe("a node", () => {
  it("completes in-flight calls while shutting down, and queued calls fail as unreachable", async () => {
    begin({ sessionOperationsMax: 1 });
    running.storage.automatic = false;
    call("sent", put("a"));
    await settle();
    call("queued", put("b"));
    wire.newest.drain();
    await settle();
    // Wait long enough to trigger pings, which the stream must still carry.
    await running.clock.advance(4_000);
    expect(answers).toEqual(["queued unreachable"]);
    running.storage.automatic = true;
    running.storage.sync();
    await settle();
    expect(answers).toEqual(["queued unreachable", "sent answered"]);
    expect(wire.newest.state).toBe("over");
  });

  it("gets unary calls if it lacks operation streams, and is probed again after a minute", async () => {
    wire.refusal = endedBy("UNIMPLEMENTED");
    call("a", put("a"));
    await settle();
    call("b", put("b"));
    await running.clock.advance(59_000);
    call("c", put("c"));
    await settle();
    expect(answers).toEqual(["a elsewhere", "b elsewhere", "c elsewhere"]);
    expect(wire.streams).toHaveLength(1);
    wire.refusal = undefined;
    await running.clock.advance(1_100);
    call("d", put("d"));
    await settle();
    expect(answers.at(-1)).toBe("d answered");
  });

  it("gets unary calls for a while after it refuses an additional operation stream", async () => {
    wire.refusal = endedBy("RESOURCE_EXHAUSTED");
    call("a", put("a"));
    await settle();
    call("b", put("b"));
    await settle();
    expect(answers).toEqual(["a elsewhere", "b elsewhere"]);
    wire.refusal = undefined;
    await running.clock.advance(1_000);
    call("c", put("c"));
    await settle();
    expect(answers.at(-1)).toBe("c answered");
  });
});

it("close() cancels open streams and fails their calls", async () => {
  running.storage.automatic = false;
  call("a", put("a"));
  await settle();
  link.close();
  await settle();
  expect(answers).toEqual(["a lost"]);
  expect(wire.newest.state).toBe("canceled");
});

/** The name of each call, by request. */
const names = new Map<unknown, string>();

function begin(limits: Partial<GrpcLimits> = {}, address = "node"): void {
  wire = new OperationStreamWire(running.clock, running.node, limits);
  link = new OperationLink({
    address,
    open: wire.open,
    clock: running.clock,
    random: { next: () => 0.5 },
    options: {
      helloTimeoutMs: 500,
      silenceTimeoutMs: 3_000,
      idleTimeoutMs: 2_000,
      answerBytesMax: 1_000_000,
      requestLimits: PROXY_LIMITS,
    },
    callUnary: async (request): Promise<TransportAnswer> => {
      answers.push(`${names.get(request)} elsewhere`);
      return { kind: "failed", failure: { kind: "aborted", message: "elsewhere" } };
    },
    onSilent: () => {
      silences += 1;
    },
  });
}

function put(key: string, value = "v"): Carried {
  return { kind: "write", command: encodePut(slab, bytes(key), bytes(value)) };
}

/** Makes a call and records its outcome in `answers`. */
function call(
  name: string,
  request: Carried,
  options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
): void {
  names.set(request, name);
  void link.call(request, { timeoutMs: 5_000, ...options }).then((answer) => {
    if (answer.kind === "answered") answers.push(`${name} answered`);
    else if (answer.failure.message === "elsewhere") return;
    else if (answer.failure.kind !== "refused") answers.push(`${name} ${answer.failure.kind}`);
    else answers.push(`${name} refused ${answer.failure.code}`);
  });
}

/** Runs all pending work without advancing the clock. */
async function settle(): Promise<void> {
  for (let round = 0; round < 4; round += 1) {
    await running.clock.turn();
    await new Promise((resolve) => setImmediate(resolve));
  }
}

function operationsOf(message: Uint8Array | undefined): readonly unknown[] {
  return decodeSessionRequest(message as Uint8Array, slab).operations;
}

function keys(): string[] {
  return running.store.scanPrefix(bytes("")).entries.map(({ key }) => Buffer.from(key).toString());
}

/** Sorts unsent calls first, because they are failed before sent ones. */
function byOutcome(a: string, b: string): number {
  return Number(b.endsWith("unreachable")) - Number(a.endsWith("unreachable"));
}
