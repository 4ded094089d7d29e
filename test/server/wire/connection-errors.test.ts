// @group processes
import { gzipSync } from "node:zlib";
import { describe, expect, it, onTestFinished } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import type { ServeHttp } from "../../../src/member/node/streams/http-call.ts";
import type { ServedCall, ServeStream } from "../../../src/member/node/streams/served-call.ts";
import { nodePorts } from "../../../src/member/server/wire/node-ports.ts";
import { PORT_DEFAULTS } from "../../../src/member/server/wire/port-settings.ts";
import { KV, Watch } from "../../../src/wire/proto/etcd.ts";
import { callHeaders, FRAME, frame, grpcFrame, RawSocket } from "../raw-socket.ts";
import { startTestServer } from "../test-server.ts";

const WRITE = "/d_engine.client.RaftClientService/HandleClientWrite";
const putKV = Buffer.from("12080a060a016b120176", "hex");
const bug = new TypeError("a bug");
const fail = (): never => {
  throw bug;
};
const quiet = { received: () => undefined, inputEnded: () => undefined, closed: () => undefined };
const open = (headers = {}, path = "/etcdserverpb.Watch/Watch"): Buffer =>
  frame(FRAME.HEADERS, 4, 1, callHeaders(path, headers));
const data = (bytes: Buffer, flags = 0): Buffer => frame(FRAME.DATA, flags, 1, bytes);

/** Starts a server with an extra stream method and HTTP handler, and connects to it. */
async function start(serve: ServeStream, http: ServeHttp = fail) {
  const logged: unknown[] = [];
  const logger = { ...silentLogger, error: (...line: unknown[]) => void logged.push(line) };
  const ports = nodePorts(PORT_DEFAULTS, logger, () => performance.now());
  const services = [
    { service: Watch, streams: { Watch: serve } },
    { service: KV, unary: { Put: fail } },
  ];
  const test = await startTestServer({ ports, other: () => ({ services, http }), onBug: fail });
  const socket = await RawSocket.open(test.server.address);
  onTestFinished(async () => {
    socket.close();
    await test[Symbol.asyncDispose]();
  });
  return { test, socket, ports, logged };
}

const failsToClose: ServeStream = () => ({ ...quiet, closed: fail });

describe("an exception while serving a connection", () => {
  it.each<{ name: string; serve?: ServeStream; bytes: readonly Buffer[] | string }>([
    {
      name: "closes the connection after an exception on a reset",
      bytes: [open(), frame(FRAME.RST_STREAM, 0, 1, Buffer.alloc(4))],
    },
    {
      name: "closes the connection after an exception on a protocol error",
      bytes: [open(), frame(FRAME.PING, 0, 1, Buffer.alloc(8))],
    },
    {
      name: "closes the connection after an exception at a deadline",
      bytes: [open({ "grpc-timeout": "1m" })],
    },
    {
      name: "closes the connection after an exception following decompression",
      serve: () => ({ ...quiet, received: fail }),
      bytes: [open({ "grpc-encoding": "gzip" }), data(grpcFrame(gzipSync("a"), 1))],
    },
    {
      name: "closes the connection after an exception in a send callback",
      serve: (call) => ({ ...quiet, received: () => call.send(putKV, fail) }),
      bytes: [open(), data(grpcFrame(putKV))],
    },
    {
      name: "closes the connection after an exception at the end of a unary call",
      bytes: [open({}, "/etcdserverpb.KV/Put"), data(grpcFrame(putKV), 1)],
    },
    {
      name: "closes the connection after an exception in a plain HTTP/2 request",
      bytes: [open({ "content-type": "" }, "/"), data(putKV, 1)],
    },
    {
      name: "closes the connection after an exception in an HTTP/1.1 request",
      bytes: "GET / HTTP/1.1\r\nhost: n\r\n\r\n",
    },
  ])("$name", async ({ serve = failsToClose, bytes }) => {
    const { test, socket, ports, logged } = await start(serve);
    if (typeof bytes === "string") socket.send(Buffer.from(bytes));
    else {
      socket.sendPreface();
      socket.send(...bytes);
    }
    await socket.closed;
    expect(ports.metrics.connectionErrors).toBe(1);
    expect(logged).toEqual([[expect.stringContaining("because of a bug"), { error: bug }]]);
    expect((await test.raw.unary(WRITE, putKV)).status).toBe("OK");
  });
});

it("stops reading a stream's requests while its responses go unread", async () => {
  let served = 0;
  const echo = (call: ServedCall) => () => {
    served += 1;
    call.send(putKV);
  };
  const { socket } = await start((call) => ({ ...quiet, received: echo(call) }));
  socket.sendPreface();
  const requests = Array.from({ length: 10 }, () => data(Buffer.alloc(15_000)));
  socket.send(open(), ...requests, frame(FRAME.PING, 0, 0, Buffer.alloc(8)));
  await socket.next(frame(FRAME.PING, 1, 0, Buffer.alloc(8)));
  expect(served).toBeLessThan(15_000);
  const credit = Buffer.from("7f000000", "hex");
  socket.send(frame(FRAME.WINDOW_UPDATE, 0, 0, credit), frame(FRAME.WINDOW_UPDATE, 0, 1, credit));
  await expect.poll(() => served).toBe(30_000);
});
