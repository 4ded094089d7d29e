// @group processes
import { once } from "node:events";
import { createServer } from "node:net";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { EngineError } from "../../../src/base/errors.ts";
import type { ServedCall, ServedStream } from "../../../src/member/node/streams/served-call.ts";
import { startGrpcServer } from "../../../src/member/server/services/grpc-server.ts";
import { client, fromBinary, replication } from "../../../src/wire/proto/index.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { MapNode, sharedState } from "../map-node.ts";
import { RawClient } from "../raw-client.ts";
import { RawStream } from "../raw-stream.ts";
import { startTestServer, type TestServer } from "../test-server.ts";

const WRITE = "/d_engine.client.RaftClientService/HandleClientWrite";
const READ = "/d_engine.client.RaftClientService/HandleClientRead";
const putKV = Buffer.from("12080a060a016b120176", "hex");
const readK = Buffer.from("12016b", "hex");

let test: TestServer;
beforeEach(async () => {
  test = await startTestServer();
});
afterEach(async () => {
  await test[Symbol.asyncDispose]();
});

describe("startGrpcServer", () => {
  it("reports which port is in use and suggests a fix", async () => {
    const blocker = createServer();
    const port = await freePort();
    blocker.listen(port, "127.0.0.1");
    await once(blocker, "listening");
    const attempt = startTestServer({ listen: `127.0.0.1:${port}` });
    await expect(attempt).rejects.toMatchObject({
      code: "INVALID_ADDRESS",
      message: `cannot listen on 127.0.0.1:${port}: another process is using this port; stop it or choose another port`,
    });
    blocker.close();
  });

  it.each(["", "localhost", "host:70000", "https://h:1", "a b:1"])(
    'refuses to listen on "%s"',
    async (listen) => {
      const node = new MapNode(1, sharedState([]));
      await expect(startGrpcServer({ node, listen })).rejects.toMatchObject({
        code: "INVALID_ADDRESS",
      });
    },
  );

  it("reports the port that the OS chose for port 0", async () => {
    const node = new MapNode(1, sharedState([]));
    await using server = await startGrpcServer({ node, listen: "127.0.0.1:0" });
    expect(server.address).toMatch(/^127\.0\.0\.1:[1-9]\d*$/);
  });
});

describe("a streaming call", () => {
  /** Sends the messages to the handler that `serve` returns, and waits for the call to end. */
  async function send(messages: string[], serve: (call: ServedCall) => ServedStream["received"]) {
    const StreamAppendEntries = (call: ServedCall) => ({
      received: serve(call),
      inputEnded: () => call.end(),
      closed: () => undefined,
    });
    const service = replication.RaftReplicationService;
    await using server = await startGrpcServer({
      node: new MapNode(1, sharedState([])),
      listen: `127.0.0.1:${await freePort()}`,
      other: () => ({
        services: [{ service, streams: { StreamAppendEntries } }],
        http: () => expect.unreachable(),
      }),
    });
    const stream = new RawStream(server.address, `/${service.typeName}/StreamAppendEntries`);
    for (const message of messages) stream.send(Buffer.from(message));
    stream.end();
    await stream.next();
    stream.cancel();
  }

  it.each([
    { name: "reuses one buffer if the service borrows messages", isLent: true, memories: 1 },
    { name: "gives each message its own buffer by default", isLent: false, memories: 2 },
  ])("$name", async ({ isLent, memories }) => {
    const seen = new Set<ArrayBufferLike>();
    // Smaller buffers are slices of one pool.
    const length = Buffer.poolSize / 2;
    await send(["a".repeat(length), "b".repeat(length)], (call) => {
      if (isLent) call.lend?.();
      return (message) => void seen.add(message.buffer);
    });
    expect(seen.size).toBe(memories);
  });

  it("keeps borrowed messages intact while the service is paused", async () => {
    const seen: string[] = [];
    await send(["a", "b", "c"], (call) => {
      call.lend?.();
      return (message) => {
        seen.push(Buffer.from(message).toString());
        call.setPaused(true);
        setImmediate(() => call.setPaused(false));
      };
    });
    expect(seen).toEqual(["a", "b", "c"]);
  });
});

describe("a call's cancellation signal", () => {
  it("aborts at the deadline, and the node is told the remaining time", async () => {
    test.node.hangs = true;
    const answer = await test.raw.unary(READ, readK, 200);
    expect(answer.status).toBe("DEADLINE_EXCEEDED");
    const options = test.node.seen[0]?.options;
    expect(options?.timeoutMs).toBeGreaterThan(0);
    expect(options?.timeoutMs).toBeLessThanOrEqual(200);
    await expect.poll(() => options?.signal?.aborted).toBe(true);
    expect(options?.signal?.reason).toMatchObject({ code: "OUTCOME_UNKNOWN" });
  });

  it("supports a deadline months ahead, which some clients send", async () => {
    const answer = await test.raw.unary(WRITE, putKV, 90 * 86_400_000);
    expect(answer.status).toBe("OK");
    expect(test.node.seen[0]?.options.timeoutMs).toBeGreaterThan(20 * 86_400_000);
  });

  it("does not abort when the call succeeds", async () => {
    await test.raw.unary(WRITE, putKV);
    expect(test.node.seen[0]?.options.signal?.aborted).toBe(false);
  });
});

describe("a server with unusual or misbehaving clients", () => {
  it("rejects a message over 4 MiB and keeps serving", async () => {
    const answer = await test.raw.unary(WRITE, Buffer.alloc(4 * 1024 * 1024 + 1));
    expect(answer.status).toBe("RESOURCE_EXHAUSTED");
    expect((await test.raw.unary(WRITE, putKV)).status).toBe("OK");
  });

  it("rejects an unknown method", async () => {
    const answer = await test.raw.unary("/d_engine.client.RaftClientService/Nothing", putKV);
    expect(answer.status).toBe("UNIMPLEMENTED");
  });

  it("accepts gzip requests", async () => {
    const raw = new RawClient(test.server.address, { "grpc.default_compression_algorithm": 2 });
    const answer = await raw.unary(WRITE, putKV);
    raw.close();
    expect(answer.status).toBe("OK");
    expect(fromBinary(client.ClientResponseSchema, answer.body ?? Buffer.of()).error).toBe(0);
    expect(test.shared.data.get("k")).toEqual(Uint8Array.of(0x76));
  });

  it("returns INTERNAL for an unexpected exception and reports the details only to onBug", async () => {
    test.node.refusal = new TypeError("secret") as unknown as EngineError;
    const answer = await test.raw.unary(WRITE, putKV);
    expect(answer).toMatchObject({
      status: "INTERNAL",
      details: expect.not.stringMatching("secret"),
    });
    expect(test.bugs).toEqual([expect.objectContaining({ message: "secret" })]);
  });
});

describe("GrpcServer.close", () => {
  it("lets calls in flight finish and rejects new ones", async () => {
    const held = hold(test.node);
    const call = test.raw.unary(WRITE, putKV);
    await held.entered;
    const closing = test.server.close();
    held.release();
    expect((await call).status).toBe("OK");
    await closing;
    expect((await test.raw.unary(WRITE, putKV, 500)).status).not.toBe("OK");
  });

  it("aborts remaining calls after the drain timeout", async () => {
    test.node.hangs = true;
    const call = test.raw.unary(WRITE, putKV);
    await expect.poll(() => test.node.seen.length).toBe(1);
    await test.server.close();
    expect((await call).status).not.toBe("OK");
  });

  it("tolerates repeated and concurrent calls, and frees the port", async () => {
    await Promise.all([test.server.close(), test.server.close()]);
    await test.server.close();
    await using again = await startTestServer({ listen: test.server.address });
    expect(again.server.address).toBe(test.server.address);
  });
});

/** Makes the node's next write wait for `release`. */
function hold(node: MapNode): { readonly entered: Promise<void>; release(): void } {
  const gate = Promise.withResolvers<void>();
  const entered = Promise.withResolvers<void>();
  const write = node.write.bind(node);
  node.write = async (...args) => {
    entered.resolve();
    await gate.promise;
    return await write(...args);
  };
  return { entered: entered.promise, release: gate.resolve };
}
