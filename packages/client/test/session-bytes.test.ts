import { beforeEach, describe, expect, it } from "vitest";
import { type RunningKvNode, startLeader } from "../../node/src/driver/testing/start-kv-node.js";
import { SessionLink } from "../src/connections/operations/session-link.js";
import { PROXY_LIMITS } from "../src/connections/request-limits.js";
import type { TransportAnswer } from "../src/protocol/client-transport.js";
import { SessionWire } from "./session-wire.js";

const key = new Uint8Array(Buffer.from("k"));
const silenceTimeoutMs = 2_000;

let running: RunningKvNode;
let wire: SessionWire;
let link: SessionLink;
let bytesReceived: number;
let ends: string[];

/** A read of which the node says nothing yet. */
function read(options: { readonly timeoutMs: number; readonly arrivalTimeoutMs?: number }): void {
  const request = { kind: "read", keys: [key], consistency: undefined } as const;
  void link.call(request, options).then((answer) => {
    ends.push(answer.kind === "answered" ? "answered" : answer.failure.kind);
  });
}

/** Lets so many bytes come in each tenth of a second. */
async function arrive(bytes: number, forMs: number): Promise<void> {
  for (let ms = 0; ms < forMs; ms += 100) {
    bytesReceived += bytes;
    await running.clock.advance(100);
  }
}

beforeEach(async () => {
  running = await startLeader();
  wire = new SessionWire(running.clock, running.node);
  bytesReceived = 0;
  ends = [];
  link = new SessionLink({
    address: "node",
    open: wire.open,
    bytesReceived: () => bytesReceived,
    clock: running.clock,
    random: { next: () => 0.5 },
    options: {
      helloTimeoutMs: 500,
      silenceTimeoutMs,
      idleTimeoutMs: 2_000,
      answerBytesMax: 1e6,
      requestLimits: PROXY_LIMITS,
    },
    elsewhere: async (): Promise<TransportAnswer> => expect.fail("elsewhere"),
    onSilent: () => void ends.push("silent"),
  });
});

describe("a message that takes long", () => {
  it("is no silence, and the end of its bytes is found as fast as ever", async () => {
    read({ timeoutMs: 60_000 });
    await running.clock.turn();
    wire.mute = true;
    read({ timeoutMs: 60_000 });
    await arrive(1, 20_000);
    expect(ends).toEqual(["answered"]);
    await running.clock.advance(silenceTimeoutMs - 600);
    expect(ends).toEqual(["answered"]);
    await running.clock.advance(700);
    expect(ends).toEqual(["answered", "silent", "lost"]);
  });

  it("is not begun anew elsewhere in the middle, but ends with the caller's time", async () => {
    read({ timeoutMs: 60_000 });
    await running.clock.turn();
    wire.mute = true;
    read({ timeoutMs: 1_000, arrivalTimeoutMs: 4_000 });
    await arrive(3_000, 3_900);
    expect(ends).toEqual(["answered"]);
    await arrive(3_000, 400);
    expect(ends).toEqual(["answered", "deadline"]);
  });

  it("is not what answers to pings look like: another node is asked in time", async () => {
    read({ timeoutMs: 60_000 });
    await running.clock.turn();
    wire.mute = true;
    read({ timeoutMs: 1_000, arrivalTimeoutMs: 4_000 });
    await arrive(20, 1_100);
    expect(ends).toEqual(["answered", "deadline"]);
  });

  it("may be ahead of the node's hello", async () => {
    wire.mute = true;
    read({ timeoutMs: 60_000 });
    await arrive(3_000, 2_000);
    expect(ends).toEqual([]);
    await arrive(3_000, 4_000);
    expect(ends).toEqual(["silent", "unreachable"]);
  });
});
