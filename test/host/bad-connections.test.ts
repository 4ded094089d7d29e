// @group processes
import { once } from "node:events";
import { connect as connectHttp2, type IncomingHttpHeaders } from "node:http2";
import { connect as connectTls } from "node:tls";
import { gzipSync } from "node:zlib";
import { describe, expect, it, onTestFinished } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import type { EngineConfig } from "../../src/host/embedded-engine.ts";
import { freePort } from "../../tools/harness/index.ts";
import { Authority, hasOpenssl } from "../server/certificates.ts";
import { callHeaders, FRAME, frame, grpcFrame, RawSocket } from "../server/raw-socket.ts";
import { base64 } from "./console-call.ts";
import { readyEngine, temporaryDirectory } from "./engine-in.ts";

const CHECK = "/grpc.health.v1.Health/Check";
const cancel = Buffer.of(0, 0, 0, 8);
const grpc = (path: string, more = {}) => {
  return { ":method": "POST", ":path": path, "content-type": "application/grpc", ...more };
};

async function start(config: Partial<EngineConfig> = {}, ca?: Buffer) {
  const lines: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => void lines.push(line) };
  const ports = {
    listen: `127.0.0.1:${await freePort()}`,
    adminListen: `127.0.0.1:${await freePort()}`,
  };
  const engine = await readyEngine({ ...ports, logger, ...config });
  const address = engine.address ?? "";
  const session = () => {
    const opened = connectHttp2(`${ca ? "https" : "http"}://${address}`, ca && { ca });
    onTestFinished(() => opened.destroy());
    return opened;
  };
  const raw = async () => {
    const socket = await RawSocket.open(address);
    onTestFinished(() => socket.close());
    return socket;
  };
  const request = async (headers: IncomingHttpHeaders, body?: string | Buffer) => {
    const stream = session().request(headers);
    stream.end(body);
    const [response] = (await once(stream, "response")) as [IncomingHttpHeaders];
    const text = Buffer.concat(await stream.toArray()).toString();
    return { headers: response, status: response[":status"], text };
  };
  const metrics = async () => await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
  return { engine, address, lines, session, raw, request, metrics };
}

describe("a node that receives compressed requests", () => {
  it.each(["snappy", "constructor", "valueOf", "__proto__"])(
    "rejects the encoding %s and lists the accepted encodings",
    async (encoding) => {
      const node = await start();
      const headers = grpc(CHECK, { "grpc-encoding": encoding });
      expect((await node.request(headers, grpcFrame(Buffer.of(0), 1))).headers).toMatchObject({
        "grpc-status": "12",
        "grpc-accept-encoding": "identity,deflate,gzip",
      });
    },
  );

  it("does not decompress a unary call's message until the request ends", async () => {
    const node = await start();
    const bomb = grpcFrame(gzipSync(Buffer.alloc(4_000_000)), 1);
    const session = node.session();
    for (let count = 0; count < 10; count++) {
      session.request(grpc(CHECK, { "grpc-encoding": "gzip" })).write(bomb);
    }
    const held = new RegExp(`requests_unfinished_bytes\\S* ${10 * (bomb.length - 5)}\n`);
    await expect.poll(node.metrics).toMatch(held);
    // This call's decompression is queued after any started by the calls above.
    const empty = grpcFrame(gzipSync(Buffer.alloc(0)), 1);
    await node.request(grpc(CHECK, { "grpc-encoding": "gzip" }), empty);
    expect(await node.metrics()).toMatch(held);
  });
});

describe("a node that receives stream resets", () => {
  it("keeps the connection of a client that cancels thousands of watches", async () => {
    const node = await start({ etcd: true });
    const session = node.session();
    const watch = async (): Promise<void> => {
      const abort = new AbortController();
      const stream = session.request(grpc("/etcdserverpb.Watch/Watch"), { signal: abort.signal });
      stream.write(grpcFrame(Buffer.from("0a050a036b6579", "hex")));
      await once(stream, "data");
      stream.on("error", () => undefined);
      abort.abort();
    };
    for (let round = 0; round < 20; round++) await Promise.all(Array.from({ length: 100 }, watch));
    expect(session.closed).toBe(false);
    expect(await node.metrics()).toMatch(/connection_floods_total\S* 0\n/);
  });

  it.each([
    { name: "sends", second: (id: number) => frame(FRAME.RST_STREAM, 0, id, cancel) },
    {
      name: "provokes",
      second: (id: number) => frame(FRAME.WINDOW_UPDATE, 0, id, Buffer.from("7fffffff", "hex")),
    },
  ])("closes a connection that $name rapid resets, and logs and counts it", async ({ second }) => {
    const node = await start();
    const socket = await node.raw();
    socket.sendPreface();
    const ids = Array.from({ length: 3_000 }, (_, at) => 2 * at + 1);
    socket.send(
      ...ids.flatMap((id) => [frame(FRAME.HEADERS, 4, id, callHeaders(CHECK)), second(id)]),
    );
    await socket.closed;
    expect(node.lines.filter((line) => line.startsWith("closed"))).toEqual([
      expect.stringMatching(
        /^closed the connection from 127.0.0.1:\d+: too many rapid stream resets/,
      ),
    ]);
    expect(await node.metrics()).toMatch(/connection_floods_total\S* 1\n/);
  });
});

describe("non-gRPC requests over HTTP/2", () => {
  it.runIf(hasOpenssl)(
    "reach the gateway, health and metrics endpoints over TLS (needs openssl)",
    async () => {
      const authority = new Authority(temporaryDirectory());
      const { certFile: tlsCert, keyFile: tlsKey } = authority.issue("node", "IP:127.0.0.1");
      const node = await start({ etcd: true, tlsCert, tlsKey }, authority.ca);
      const put = JSON.stringify({ key: base64("k"), value: base64("v") });
      const written = await node.request({ ":method": "POST", ":path": "/v3/kv/put" }, put);
      expect(written).toMatchObject({ status: 200, text: expect.stringContaining("revision") });
      expect(await node.engine.client().getString("k")).toBe("v");
      expect((await node.request({ ":path": "/health" })).text).toContain('"health":"true"');
      expect((await node.request({ ":path": "/metrics" })).text).toContain(
        "etcd_server_has_leader 1",
      );
    },
  );

  it("can stream a watch, which ends when the client cancels", async () => {
    const node = await start({ etcd: true });
    const stream = node.session().request({ ":method": "POST", ":path": "/v3/watch" });
    let text = "";
    stream.on("data", (part) => (text += part)).end(`{"create_request":{"key":"${base64("k")}"}}`);
    await expect.poll(() => text).toContain('"created":true');
    await node.engine.client().put("k", "news");
    await expect.poll(() => text).toContain(base64("news"));
    stream.close(8);
    await expect.poll(node.metrics).toMatch(/d_engine_watches\{\S* 0\n/);
  });

  it.each([
    { etcd: false, method: "GET", path: "/health", type: "", status: 404 },
    { etcd: false, method: "POST", path: "/v3/kv/put", type: "application/json", status: 404 },
    { etcd: true, method: "GET", path: "/nothing", type: "", status: 404 },
    { etcd: true, method: "HEAD", path: "/nothing", type: "", status: 404 },
    { etcd: true, method: "POST", path: CHECK, type: "application/json", status: 415 },
    { etcd: false, method: "POST", path: CHECK, type: "application/grpc-web", status: 415 },
    { etcd: false, method: "GET", path: CHECK, type: "application/grpc", status: 405 },
  ])(
    "get status $status for $method $path ($type)",
    async ({ etcd, method, path, type, status }) => {
      const node = await start({ etcd });
      const headers = { ":method": method, ":path": path, "content-type": type };
      expect((await node.request(headers)).status).toBe(status);
    },
  );
});

it("recognizes an HTTP/1.1 request that arrives byte by byte with unusual header names", async () => {
  const node = await start({ etcd: true });
  const socket = await node.raw();
  socket.socket.setNoDelay(true);
  const headers = "host: n\r\nconstructor: 1\r\n__proto__: 1\r\ncontent-length: 14\r\n";
  for (const byte of Buffer.from(`POST /v3/kv/put HTTP/1.1\r\n${headers}\r\n{"key":"aw=="}`)) {
    socket.send(Buffer.of(byte));
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  }
  await expect.poll(() => socket.received.toString()).toMatch(/^HTTP\/1.1 200/);
});

describe.runIf(hasOpenssl)("a failed TLS handshake (needs openssl)", () => {
  it.each([
    { name: "plaintext", says: /HTTP_REQUEST \(the peer uses plaintext/ },
    { name: "no certificate", says: /requires a client certificate/ },
    { name: "another CA", says: /is not signed by tls.ca/ },
  ])("is logged once with its reason: $name", async ({ name, says }) => {
    const directory = temporaryDirectory();
    const authority = new Authority(directory);
    const { certFile: tlsCert, keyFile: tlsKey } = authority.issue("node", "IP:127.0.0.1");
    const stranger = new Authority(directory, "other").issue("stranger", "IP:127.0.0.1");
    const node = await start({
      tlsCert,
      tlsKey,
      tlsCa: authority.caFile,
      tlsClientAuth: "require",
    });
    // A load balancer's TCP health check must not be logged.
    (await node.raw()).socket.end();
    for (let attempt = 0; attempt < 3; attempt++) {
      const { socket, closed } = await node.raw();
      const identity = name === "another CA" ? { cert: stranger.cert, key: stranger.key } : {};
      if (name === "plaintext") socket.write("GET / HTTP/1.1\r\n\r\n");
      else {
        const options = { socket, host: "127.0.0.1", ca: authority.ca, ...identity };
        connectTls(options)
          .on("error", () => socket.destroy())
          .resume();
      }
      await closed;
    }
    await expect.poll(node.metrics).toMatch(/tls_handshake_failures_total\S* 3\n/);
    const lines = node.lines.filter((line) => line.startsWith("TLS handshake with 127.0.0.1:"));
    expect(lines).toEqual([expect.stringMatching(says)]);
  });
});
