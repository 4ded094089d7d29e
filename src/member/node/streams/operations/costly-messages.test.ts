import { beforeEach, describe, expect, it, vi } from "vitest";
import { MapNode, sharedState } from "../../../../../test/server/map-node.ts";
import { field, filled } from "../../../../../tools/faults/costly-requests/shapes.mjs";
import { EngineError } from "../../../../base/errors.ts";
import type {
  DecodedSessionResult,
  SessionOperation,
} from "../../../../wire/codec/session-message.ts";
import { encodeSessionRequest } from "../../../../wire/codec/session-request-encoder.ts";
import { decodeSessionResponse } from "../../../../wire/codec/session-response-decoder.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { VirtualClock } from "../../driver/testing/virtual-clock.ts";
import { STREAM_DEFAULTS } from "../limits.ts";
import { RecordedCall } from "../testing/recorded-call.ts";
import { serveOperations } from "./operation-stream.ts";

class ReadingCall extends RecordedCall {
  readonly results: DecodedSessionResult[] = [];

  protected override write(message: Uint8Array, taken?: () => void): void {
    this.results.push(...decodeSessionResponse(message, new Slab()).results);
    if (taken !== undefined) queueMicrotask(taken);
  }
}

let clock: VirtualClock;
let node: MapNode;
let call: ReadingCall;

beforeEach(() => {
  clock = new VirtualClock();
  const shared = sharedState(["a:1"]);
  shared.data.set("k", Buffer.from("v"));
  node = new MapNode(1, shared);
  call = new ReadingCall();
  const onBug = (error: unknown): void => expect.unreachable(String(error));
  call.begin(serveOperations({ node, limits: STREAM_DEFAULTS, clock, onBug }));
});

function send(length: number, make: (id: number) => SessionOperation): void {
  call.received(
    encodeSessionRequest({ operations: Array.from({ length }, (_, at) => make(at + 1)) }),
  );
}

function read(id: number, keyCount: number): SessionOperation {
  const keys = Array.from({ length: keyCount }, (_, at) =>
    Buffer.from(at === keyCount - 1 ? "k" : "x"),
  );
  return { kind: "read", id, timeoutMs: 0, policy: 2, keys };
}

describe("the message handler of an operation stream", () => {
  it("accepts one message with a full window of operations and a cancellation for each, but no more", () => {
    send(8_192, (target) => ({ kind: "cancel", target }));
    expect(call.told).toEqual([]);
    send(8_193, (target) => ({ kind: "cancel", target }));
    expect(call.told).toEqual([expect.stringContaining("window of 4096 operations")]);
  });

  it("ends the stream if an operation repeats its fields", () => {
    call.received(field(1, filled(field(3), 4_000)));
    expect(call.told).toEqual([expect.stringContaining("more than 1024 fields")]);
  });

  it("rejects a read with too many keys and serves the next read", async () => {
    send(2, (id) => read(id, id === 1 ? 10_001 : 17));
    await clock.advance(10);
    expect(call.results).toMatchObject([
      { id: 1, message: expect.stringContaining("10001 keys in one read") },
      { id: 2, values: [...Array(16).fill(undefined), Uint8Array.of(0x76)] },
    ]);
  });

  it("authenticates the caller of a read with many keys before passing the keys to the node", async () => {
    vi.spyOn(node.auth, "checkUser").mockImplementation(() => {
      throw new EngineError("UNAUTHENTICATED", "no such user");
    });
    const reading = vi.spyOn(node, "read");
    send(1, (id) => read(id, 1_000));
    await clock.advance(10);
    expect(call.results).toMatchObject([{ id: 1, message: "no such user" }]);
    expect(reading.mock.calls.map(([keys]) => keys)).toEqual([[]]);
  });

  it("decodes only a few large reads at a time, but eventually decodes them all", async () => {
    node.hangs = true;
    send(12, (id) => read(id, 2_500));
    await clock.advance(10);
    expect(node.seen).toHaveLength(4);
    node.hangs = false;
    send(4, (target) => ({ kind: "cancel", target }));
    await clock.advance(10);
    expect(call.results.filter(({ kind }) => kind === "read")).toHaveLength(8);
  });

  it("yields to the event loop when admitting writes is slow", async () => {
    vi.spyOn(clock, "nowMs").mockImplementation(() => 6 * node.seen.length);
    send(10, (id) => ({ kind: "write", id, timeoutMs: 0, command: new Uint8Array(20_000) }));
    expect(node.seen).toHaveLength(2);
    await clock.advance(10);
    expect(node.seen).toHaveLength(10);
  });
});
