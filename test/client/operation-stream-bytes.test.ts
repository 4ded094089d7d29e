import { beforeEach, describe, expect, it } from "vitest";
import { OperationLink } from "../../src/client/connections/operations/operation-link.ts";
import { PROXY_LIMITS } from "../../src/client/connections/request-limits.ts";
import type { TransportAnswer } from "../../src/client/protocol/client-transport.ts";
import {
  type RunningKvNode,
  startLeader,
} from "../../src/member/node/driver/testing/start-kv-node.ts";
import { OperationStreamWire } from "./operation-stream-wire.ts";

const key = new Uint8Array(Buffer.from("k"));
const silenceTimeoutMs = 2_000;

let running: RunningKvNode;
let wire: OperationStreamWire;
let link: OperationLink;
let bytesReceived: number;
let ends: string[];

/** Starts a read and records its outcome in `ends`. */
function read(options: { readonly timeoutMs: number; readonly arrivalTimeoutMs?: number }): void {
  const request = { kind: "read", keys: [key], consistency: undefined } as const;
  void link.call(request, options).then((answer) => {
    ends.push(answer.kind === "answered" ? "answered" : answer.failure.kind);
  });
}

/** Simulates `bytes` arriving every 100 ms for `forMs`. */
async function arrive(bytes: number, forMs: number): Promise<void> {
  for (let ms = 0; ms < forMs; ms += 100) {
    bytesReceived += bytes;
    await running.clock.advance(100);
  }
}

beforeEach(async () => {
  running = await startLeader();
  wire = new OperationStreamWire(running.clock, running.node);
  bytesReceived = 0;
  ends = [];
  link = new OperationLink({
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
    callUnary: async (): Promise<TransportAnswer> => expect.fail("elsewhere"),
    onSilent: () => void ends.push("silent"),
  });
});

describe("a slowly arriving message", () => {
  it("does not count as silence until its bytes stop arriving", async () => {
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

  it("extends the call's deadline up to arrivalTimeoutMs", async () => {
    read({ timeoutMs: 60_000 });
    await running.clock.turn();
    wire.mute = true;
    read({ timeoutMs: 1_000, arrivalTimeoutMs: 4_000 });
    await arrive(3_000, 3_900);
    expect(ends).toEqual(["answered"]);
    await arrive(3_000, 400);
    expect(ends).toEqual(["answered", "deadline"]);
  });

  it("is not confused with ping responses, which do not extend the deadline", async () => {
    read({ timeoutMs: 60_000 });
    await running.clock.turn();
    wire.mute = true;
    read({ timeoutMs: 1_000, arrivalTimeoutMs: 4_000 });
    await arrive(20, 1_100);
    expect(ends).toEqual(["answered", "deadline"]);
  });

  it("extends the wait for the node's hello message, up to a limit", async () => {
    wire.mute = true;
    read({ timeoutMs: 60_000 });
    await arrive(3_000, 2_000);
    expect(ends).toEqual([]);
    await arrive(3_000, 4_000);
    expect(ends).toEqual(["silent", "unreachable"]);
  });
});
