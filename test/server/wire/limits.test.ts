// @group processes
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { Metadata } from "@grpc/grpc-js";
import { afterEach, describe, expect, it } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import type { GrpcLimits } from "../../../src/member/server/wire/limits.ts";
import {
  type NodePorts,
  type NodePortsOptions,
  nodePorts,
} from "../../../src/member/server/wire/node-ports.ts";
import { PORT_DEFAULTS } from "../../../src/member/server/wire/port-settings.ts";
import { RawClient } from "../raw-client.ts";
import { callHeaders, FRAME, frame, grpcFrame, PREFACE, RawSocket } from "../raw-socket.ts";
import { startTestServer, type TestServer } from "../test-server.ts";

const WRITE = "/d_engine.client.RaftClientService/HandleClientWrite";
const READ = "/d_engine.client.RaftClientService/HandleClientRead";
const HEALTH_WATCH = "/grpc.health.v1.Health/Watch";
const putKV = Buffer.from("12080a060a016b120176", "hex");
const readK = Buffer.from("12016b", "hex");

let test: TestServer | undefined;
let ports: NodePorts;
const lines: string[] = [];
const opened: { close(): void }[] = [];

afterEach(async () => {
  for (const one of opened.splice(0)) one.close();
  await test?.[Symbol.asyncDispose]();
  test = undefined;
});

async function serve(limits: Partial<GrpcLimits>, options?: NodePortsOptions): Promise<TestServer> {
  lines.length = 0;
  const logger = { ...silentLogger, warn: (line: string) => void lines.push(line) };
  ports = nodePorts({ ...PORT_DEFAULTS, ...limits }, logger, () => performance.now(), options);
  test = await startTestServer({ limits, ports });
  return test;
}

async function rawSocket(): Promise<RawSocket> {
  const socket = await RawSocket.open(test?.server.address ?? "");
  opened.push(socket);
  return socket;
}

function ownClient(): RawClient {
  const client = new RawClient(test?.server.address ?? "");
  opened.push(client);
  return client;
}

describe("a server's connection handling", () => {
  it("closes, counts and logs connections beyond connectionsMax, but keeps the existing ones", async () => {
    const { raw } = await serve({ connectionsMax: 2 });
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
    const second = await rawSocket();
    second.sendPreface();
    await expect.poll(() => ports.clients.metrics().open).toBe(2);
    const third = await rawSocket();
    await third.closed;
    expect(second.socket.destroyed).toBe(false);
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
    expect(ports.clients.metrics()).toEqual({ open: 2, refused: 1, refusedOfAddress: 0 });
    expect(lines).toEqual([
      "rejected a connection from 127.0.0.1: 2 connections are open (connectionsMax)",
    ]);
    second.close();
    await expect.poll(() => ports.clients.metrics().open).toBe(1);
    expect((await ownClient().unary(WRITE, putKV)).status).toBe("OK");
  });

  it("closes connections beyond connectionsPerAddressMax", async () => {
    const { raw } = await serve({ connectionsPerAddressMax: 1 });
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
    const second = await rawSocket();
    await second.closed;
    expect(ports.clients.metrics()).toEqual({ open: 1, refused: 0, refusedOfAddress: 1 });
    expect(lines[0]).toContain("127.0.0.1 has 1 connections open (connectionsPerAddressMax)");
  });

  it("closes connections with an incomplete handshake after handshakeTimeoutMs", async () => {
    const { raw } = await serve({ handshakeTimeoutMs: 150 });
    const silent = await rawSocket();
    const half = await rawSocket();
    half.send(Buffer.from("PRI * HTTP/2.0\r\n", "latin1"));
    const impolite = await rawSocket();
    // This client never acknowledges the server's SETTINGS, and so never accepts its limits.
    impolite.send(Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1"));
    impolite.send(frame(FRAME.SETTINGS, 0, 0));
    const polite = await rawSocket();
    polite.sendPreface();
    await Promise.all([silent.closed, half.closed, impolite.closed]);
    expect(ports.metrics.handshakes).toBe(3);
    expect(polite.socket.destroyed).toBe(false);
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
  });

  it("closes idle connections after connectionIdleMs, after which clients reconnect", async () => {
    const { raw } = await serve({ connectionIdleMs: 100 });
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
    await expect.poll(() => ports.clients.metrics().open).toBe(0);
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
  });

  it("closes unresponsive connections after keepaliveTimeoutMs", async () => {
    await serve({ keepaliveIntervalMs: 50, keepaliveTimeoutMs: 100 });
    const dead = await rawSocket();
    dead.sendPreface();
    await dead.closed;
    await expect.poll(() => ports.clients.metrics().open).toBe(0);
  });

  it("does not wait for an unfinished handshake when the server closes", async () => {
    const hourMs = 3_600_000;
    test = await startTestServer({
      limits: { handshakeTimeoutMs: hourMs },
      drainTimeoutMs: hourMs,
    });
    const half = await rawSocket();
    half.send(PREFACE, frame(FRAME.SETTINGS, 0, 0));
    await half.next(frame(FRAME.SETTINGS, 1, 0));
    const closing = test.server.close();
    await expect.poll(() => half.socket.destroyed).toBe(true);
    await closing;
  });

  it("closes all connections, including silent ones, when the server closes", async () => {
    const { server } = await serve({});
    const silent = await rawSocket();
    await expect.poll(() => ports.clients.metrics().open).toBe(1);
    const since = performance.now();
    await server.close();
    await silent.closed;
    // Well below the 10-second handshake timeout.
    expect(performance.now() - since).toBeLessThan(5_000);
  });
});

describe("a server's per-connection call handling", () => {
  it("makes the client queue calls beyond callsPerConnectionMax, and disconnects one that does not", async () => {
    const { node, raw } = await serve({ callsPerConnectionMax: 4 });
    node.hangs = true;
    const calls = Array.from({ length: 4 }, () => raw.unary(READ, readK, 2_500));
    await expect.poll(() => node.seen.length, { timeout: 2_000 }).toBe(4);
    // This call must time out first, or it would be sent when one of the four ends.
    expect((await raw.unary(READ, readK, 200)).status).toBe("DEADLINE_EXCEEDED");
    expect(node.seen).toHaveLength(4);
    expect(ports.metrics.connectionsFull).toBe(1);
    expect(lines).toEqual([expect.stringContaining("has 4 open calls (callsPerConnectionMax")]);
    expect((await Promise.all(calls)).map(({ status }) => status)).toEqual(
      Array.from({ length: 4 }, () => "DEADLINE_EXCEEDED"),
    );
    const rude = await rawSocket();
    rude.sendPreface();
    for (const stream of [1, 3, 5, 7, 9]) {
      rude.send(frame(FRAME.HEADERS, 4, stream, callHeaders(READ)));
    }
    await rude.closed;
    node.hangs = false;
    expect((await raw.unary(READ, readK)).status).toBe("OK");
  });

  it("refuses a connection's further streams at the memory limit, and keeps room for other calls", async () => {
    const limits = { callsPerConnectionMax: 1_000_000, streamsMax: 10_000 };
    const { raw } = await serve(limits, { callMemoryBytesMax: 9 * 2 ** 20 });
    const session = connectHttp2(`http://${test?.server.address}`);
    opened.push({ close: () => session.destroy() });
    /** Resolves to the headers of the response, which include the status of a refusal. */
    const call = async (path: string, request: Buffer, contentType = "application/grpc") => {
      const head = { ":method": "POST", ":path": path, "content-type": contentType };
      const [headers] = await once(session.request(head).end(grpcFrame(request)), "response");
      return headers as Record<string, unknown>;
    };
    const watch = () => call(HEALTH_WATCH, Buffer.alloc(0));
    const refused = (await Promise.all(Array.from({ length: 1_200 }, watch))).filter(
      (headers) => headers["grpc-status"] === "8",
    );
    expect(refused.length).toSatisfy((count: number) => count > 0 && count < 1_200 - 1_024);
    expect(decodeURIComponent(`${refused[0]!["grpc-message"]}`)).toMatch(/cancel unused streams/);
    expect(ports.metrics.callsRefused).toBe(refused.length);
    expect(lines).toEqual([expect.stringMatching(/^refused a call from .*: open calls use more/)]);
    expect(await call("/v3/watch", readK, "application/json")).toMatchObject({ ":status": 429 });
    expect(await call(WRITE, putKV)).not.toHaveProperty("grpc-status");
    const other = raw.stream(HEALTH_WATCH, Buffer.alloc(0));
    expect(await other.next()).toBeInstanceOf(Buffer);
    other.cancel();
    session.destroy();
    await expect.poll(() => ports.calls.bytes).toBe(0);
  });

  it("counts and logs streams beyond streamsMax", async () => {
    const { raw } = await serve({ streamsMax: 1 });
    await raw.stream(HEALTH_WATCH, Buffer.alloc(0)).next();
    expect(await raw.stream(HEALTH_WATCH, Buffer.alloc(0)).next()).toBe("RESOURCE_EXHAUSTED");
    expect(ports.metrics.streamsRefused).toBe(1);
    expect(lines).toEqual([expect.stringMatching(/^refused a stream from .*\(streamsMax\)/)]);
  });

  it("rejects headers over headerBytesMax and serves the next call", async () => {
    const { raw } = await serve({ headerBytesMax: 8_192 });
    const metadata = new Metadata();
    metadata.set("authorization", "x".repeat(8_192));
    const answer = await raw.unary(WRITE, putKV, 5_000, metadata);
    expect(answer.status).toBe("RESOURCE_EXHAUSTED");
    expect(test?.node.seen).toHaveLength(0);
    metadata.set("authorization", "x".repeat(7_000));
    expect((await raw.unary(WRITE, putKV, 5_000, metadata)).status).toBe("OK");
  });

  it("resets a call whose request is still incomplete after slowRequestMs", async () => {
    const { raw } = await serve({ slowRequestMs: 150 });
    const slow = await rawSocket();
    slow.sendPreface();
    slow.send(frame(FRAME.HEADERS, 4, 1, callHeaders(WRITE)));
    slow.send(frame(FRAME.DATA, 0, 1, grpcFrame(putKV.subarray(0, 4), 0, putKV.length)));
    // ENHANCE_YOUR_CALM signals that the call had no effect.
    const ended = frame(FRAME.RST_STREAM, 0, 1, Buffer.from([0, 0, 0, 0x0b]));
    await expect.poll(() => slow.received.includes(ended)).toBe(true);
    expect(ports.metrics.slowRequests).toBe(1);
    expect(test?.node.seen).toHaveLength(0);
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
    const watch = raw.stream(HEALTH_WATCH, Buffer.alloc(0));
    expect(await watch.next()).toBeInstanceOf(Buffer);
    watch.cancel();
  });
});

describe("a server with slow readers", () => {
  const largeValue = Buffer.alloc(1024 * 1024, 1);

  it("drops a response that stays unread for slowReaderMs, without affecting other clients", async () => {
    const { shared, raw } = await serve({ slowReaderMs: 200 });
    shared.data.set("k", largeValue);
    const slow = await rawSocket();
    slow.sendPreface();
    slow.send(frame(FRAME.HEADERS, 4, 1, callHeaders(READ)));
    slow.send(frame(FRAME.DATA, 1, 1, grpcFrame(readK)));
    // The 64 KiB window is never extended. CANCEL signals that the call's outcome is unknown.
    const ended = frame(FRAME.RST_STREAM, 0, 1, Buffer.from([0, 0, 0, 8]));
    await expect.poll(() => slow.received.includes(ended), { timeout: 5_000 }).toBe(true);
    expect(ports.metrics.slowReaders).toBe(1);
    expect((await raw.unary(READ, readK)).body?.length).toBeGreaterThan(largeValue.length);
  });

  it("limits a client that advertises a huge flow-control window but reads nothing", async () => {
    const { shared, raw } = await serve({ slowReaderMs: 300, unsentBytesMax: 24 * 1024 * 1024 });
    shared.data.set("k", largeValue);
    const slow = await rawSocket();
    const most = Buffer.from([0x7f, 0xff, 0xff, 0xff]);
    slow.sendPreface();
    slow.send(frame(FRAME.SETTINGS, 0, 0, Buffer.concat([Buffer.from([0, 4]), most])));
    slow.send(frame(FRAME.WINDOW_UPDATE, 0, 0, Buffer.from([0x7f, 0, 0, 0])));
    await expect.poll(() => slow.received.length).toBeGreaterThan(0);
    slow.socket.pause();
    // The kernel's socket buffers absorb some of the responses.
    for (let stream = 1; stream < 81; stream += 2) {
      slow.send(frame(FRAME.HEADERS, 4, stream, callHeaders(READ)));
      slow.send(frame(FRAME.DATA, 1, stream, grpcFrame(readK)));
    }
    await expect.poll(() => ports.metrics.unreadAnswers).toBeGreaterThan(0);
    await expect.poll(() => ports.metrics.slowReaders).toBeGreaterThan(0);
    expect((await raw.unary(READ, readK)).status).toBe("OK");
  });

  it("drops responses beyond unsentBytesMax while the client is not reading", async () => {
    const { shared, raw } = await serve({ unsentBytesMax: 3 * 1024 * 1024 });
    shared.data.set("k", largeValue);
    const slow = await rawSocket();
    slow.sendPreface();
    for (const stream of [1, 3, 5, 7]) {
      slow.send(frame(FRAME.HEADERS, 4, stream, callHeaders(READ)));
      slow.send(frame(FRAME.DATA, 1, stream, grpcFrame(readK)));
    }
    await expect.poll(() => ports.metrics.unreadAnswers).toBe(2);
    expect((await raw.unary(READ, readK)).status).toBe("OK");
  });
});

describe("a server with unread responses on many connections", () => {
  it("aborts stalled calls when the unread bytes exceed twice unsentBytesMax", async () => {
    const { shared, raw } = await serve({ unsentBytesMax: 2 * 1024 * 1024 });
    shared.data.set("k", Buffer.alloc(1024 * 1024, 1));
    for (let at = 0; at < 5; at += 1) {
      const slow = await rawSocket();
      slow.sendPreface();
      slow.send(frame(FRAME.HEADERS, 4, 1, callHeaders(READ)));
      slow.send(frame(FRAME.DATA, 1, 1, grpcFrame(readK)));
    }
    const isEnded = async (): Promise<boolean> => {
      expect((await raw.unary(READ, readK)).status).toBe("OK");
      return (ports.metrics.stillReaders ?? 0) > 0;
    };
    await expect.poll(isEnded, { timeout: 10_000 }).toBe(true);
    await expect.poll(() => ports.metrics.unreadBytes?.()).toBeLessThan(5 * 1024 * 1024);
    expect(ports.metrics.stillReaders).toBeLessThan(5);
  });
});

describe("a server's ping handling", () => {
  it("closes an otherwise idle connection that exceeds idlePingsMax", async () => {
    const { raw } = await serve({ idlePingsMax: 20, slowReaderMs: 50 });
    const flood = await rawSocket();
    flood.sendPreface();
    const ping = frame(FRAME.PING, 0, 0, Buffer.alloc(8));
    const pong = frame(FRAME.PING, 1, 0, Buffer.alloc(8));
    let pings = 0;
    while (!flood.socket.destroyed) {
      flood.send(ping);
      pings += 1;
      await Promise.race([flood.next(pong), flood.closed]);
    }
    expect(pings).toBeGreaterThan(20);
    expect(flood.received.includes("too_many_pings")).toBe(true);
    expect(ports.metrics.pingFloods).toBe(1);
    expect((await raw.unary(WRITE, putKV)).status).toBe("OK");
  });

  it("does not count pings while the connection is receiving responses", async () => {
    await serve({ idlePingsMax: 20, slowReaderMs: 50 });
    const session = connectHttp2(`http://${test?.server.address}`);
    session.on("error", () => undefined);
    opened.push({ close: () => session.destroy() });
    const client = ownClient();
    expect((await client.unary(WRITE, putKV)).status).toBe("OK");
    const until = performance.now() + 250; // long enough for several sweeps
    for (let round = 0; round < 40 || performance.now() < until; round += 1) {
      const answered = new Promise((resolve) => {
        const call = session.request({
          ":method": "POST",
          ":path": WRITE,
          "content-type": "application/grpc",
          te: "trailers",
        });
        call.on("close", resolve).resume();
        call.end(grpcFrame(putKV));
      });
      await new Promise((resolve) => session.ping(resolve));
      await answered;
    }
    expect(ports.metrics.pingFloods).toBe(0);
  });
});
