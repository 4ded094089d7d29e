// @group processes
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:http2";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { EmbeddedEngine } from "../../src/index.ts";
import { encodeFrame, OPCODE } from "../../src/member/server/wire/http1/web-socket-frames.ts";
import { freePort } from "../../tools/harness/index.ts";
import { maskedFrame } from "../server/web-socket-frame.ts";

const requestBytesMax = 4 * 1024 * 1024;
const dataDir = mkdtempSync(join(tmpdir(), "etcd-gateway-"));
let engine: EmbeddedEngine;
let origin: string;

beforeAll(async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  origin = `http://${listen}`;
  const limits = { requestBytesMax, slowRequestMs: 1_000 };
  engine = await EmbeddedEngine.start({ dataDir, listen, etcd: true, ...limits });
});

afterAll(async () => {
  await engine.close();
  rmSync(dataDir, { recursive: true, force: true });
});

/** A request whose body stays open. */
interface Duplex {
  send(text: string): void;
  /** Everything received so far, as Latin-1. */
  received(): string;
  isClosed(): boolean;
}

function duplex(output: Writable, input: Promise<Readable>): Duplex {
  let [text, isClosed] = ["", false];
  const closed = (): void => {
    isClosed = true;
  };
  output.on("error", closed);
  void input.then((stream) => {
    stream.on("error", closed).on("close", closed);
    stream.on("data", (part: Buffer) => {
      text += part.toString("latin1");
    });
  }, closed);
  onTestFinished(() => void output.destroy());
  return { send: (part) => output.write(part), received: () => text, isClosed: () => isClosed };
}

const handshake = {
  ...{ connection: "Upgrade", upgrade: "websocket", "sec-websocket-version": "13" },
  "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
};

async function openWebSocket(path: string, more = {}) {
  const asking = request(origin + path, { headers: { ...handshake, ...more }, agent: false }).end();
  const [{ headers }, socket] = (await once(asking, "upgrade")) as [IncomingMessage, Socket];
  const send = (text: string) => void socket.write(maskedFrame(OPCODE.text, text));
  return { ...duplex(socket, Promise.resolve(socket)), send, socket, headers };
}

const transports: Record<string, (path: string) => Promise<Duplex>> = {
  "HTTP/1.1": async (path) => {
    const asking = request(origin + path, { method: "POST", agent: false });
    const response = once(asking, "response").then(([stream]) => stream as Readable);
    return duplex(asking, response);
  },
  "HTTP/2": async (path) => {
    const session = connect(origin);
    onTestFinished(() => session.destroy());
    const stream = session.request({ ":method": "POST", ":path": path });
    return duplex(stream, Promise.resolve(stream));
  },
  "a WebSocket": openWebSocket,
};

const post = (path: string, body: object, headers = {}) =>
  fetch(`${origin}/v3/${path}`, { method: "POST", body: JSON.stringify(body), headers });

describe.each(Object.entries(transports))("a gateway stream over %s", (name, open) => {
  it("serves requests while they arrive, for longer than slowRequestMs", async () => {
    const key = btoa(name);
    const watch = await open("/v3/watch");
    watch.send(JSON.stringify({ create_request: { key, watch_id: 7 } }));
    await expect.poll(watch.received).toContain('"watch_id":"7","created":true');
    // An incomplete request that began later is the clock: it ends after slowRequestMs.
    const slow = await transports[name === "HTTP/2" ? name : "HTTP/1.1"]!("/v3/kv/put");
    slow.send("{");
    await expect.poll(slow.isClosed).toBe(true);
    await post("kv/put", { key });
    await expect.poll(watch.received).toContain(`"key":"${key}"`);
    watch.send('{"cancel_request":');
    watch.send('{"watch_id":7}}');
    await expect.poll(watch.received).toContain('"canceled":true');
  });

  it("applies requestBytesMax to unserved input, not to the whole stream", async () => {
    const renewals = await open("/v3/lease/keepalive");
    const unknown = "x".repeat(requestBytesMax * 0.4);
    for (const ID of [1, 2, 3, 4]) {
      renewals.send(JSON.stringify({ ID, unknown }));
      await expect.poll(renewals.received).toContain(`"ID":"${ID}"`);
    }
    renewals.send(`{"unknown":"${unknown.repeat(3)}`);
    await expect.poll(renewals.isClosed).toBe(true);
  });
});

describe("a WebSocket", () => {
  const frame = (opcode: number, bytes: string) =>
    encodeFrame(opcode, Buffer.from(bytes, "latin1")).toString("latin1");
  const normalClose = frame(OPCODE.close, "\x03\xe8");

  it("completes the handshake, responds to pings and confirms a close", async () => {
    const { headers, socket, received, isClosed } = await openWebSocket("/v3/watch");
    expect(headers["sec-websocket-accept"]).toBe("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    socket.write(Buffer.concat([maskedFrame(OPCODE.ping, "hi"), maskedFrame(OPCODE.close, "")]));
    await expect.poll(isClosed).toBe(true);
    expect(received()).toBe(frame(OPCODE.pong, "hi") + normalClose);
  });

  it("carries a unary call", async () => {
    const { send, received, isClosed } = await openWebSocket("/v3/kv/put");
    send("{}");
    await expect.poll(isClosed).toBe(true);
    const error = '{"code":3,"message":"etcdserver: key is not provided"}';
    expect(received()).toBe(frame(OPCODE.text, error) + normalClose);
  });

  it.each([
    { more: { "sec-websocket-version": "8" }, status: 400 },
    { more: { origin: "https://other.example" }, status: 501 },
  ])("is refused with $more", async ({ more, status }) => {
    const headers = { ...handshake, ...more };
    const asking = request(`${origin}/v3/watch`, { headers, agent: false }).end();
    const [response] = (await once(asking, "response")) as [IncomingMessage];
    expect(response.resume().statusCode).toBe(status);
  });
});

it("takes a token from Grpc-Metadata-token and from the protocols of a WebSocket", async () => {
  const root = { name: "root", password: "secret" };
  await post("auth/user/add", root);
  await post("auth/user/grant", { user: "root", role: "root" });
  await post("auth/enable", {});
  const { token } = (await (await post("auth/authenticate", root)).json()) as { token: string };
  onTestFinished(async () => void (await post("auth/disable", {}, { authorization: token })));
  const refused = await post("kv/range", { key: "YQ==" }, { "grpc-metadata-token": "a.1" });
  expect(refused.headers.get("www-authenticate")).toBe("etcdserver: invalid auth token");
  const read = await post("kv/range", { key: "YQ==" }, { "grpc-metadata-token": token });
  expect(read.status).toBe(200);
  const protocols = { "sec-websocket-protocol": `Bearer, ${token}` };
  const { headers, send, received } = await openWebSocket("/v3/kv/range", protocols);
  expect(headers["sec-websocket-protocol"]).toBe("Bearer");
  send('{"key":"YQ=="}');
  await expect.poll(received).toContain('{"header"');
});
