// @group processes
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { connect as connectHttp2, createServer as createHttp2Server } from "node:http2";
import { join } from "node:path";
import Fastify, { type FastifyRequest } from "fastify";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { realTime } from "../../src/base/timing/real-time.ts";
import { connect } from "../../src/client/index.ts";
import type { StoreContext } from "../../src/console/api/call.ts";
import { STORE_CALLS } from "../../src/console/api/calls.ts";
import { consoleHandler } from "../../src/host/console.ts";
import { EmbeddedEngine, SharedEngine, ThreadedEngine } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { base64, consoleCall } from "./console-call.ts";
import { scratchFolder, small } from "./engine-processes.ts";
import { express } from "./load-express.ts";
import { listenOn } from "./mounted-app.ts";

let engine: EmbeddedEngine;
beforeAll(async () => {
  engine = await EmbeddedEngine.startInMemory();
  const run = (_: unknown, { withAdmin }: StoreContext) => withAdmin((admin) => admin.status());
  (STORE_CALLS as Map<string, unknown>).set("/api/admin", {
    kind: "answer",
    from: "readOnly",
    run,
  });
});
afterAll(async () => {
  (STORE_CALLS as Map<string, unknown>).delete("/api/admin");
  await engine.close();
});

async function serve(listener: RequestListener) {
  const server = createServer(listener);
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  return { server, at: await listenOn(server) };
}

const callHeaders = { "content-type": "application/json", "x-d-engine-console": "1" };
const get = (url: string) => fetch(`http://${url}`, { redirect: "manual" });
const openStream = (at: string, path = "overview") =>
  fetch(`http://${at}/api/${path}`, {
    method: "POST",
    headers: callHeaders,
    body: '{"revision":0}',
  });

let keys = 0;
const put = (at: string, headers = {}) =>
  consoleCall(at, "put", { key: base64(`key${keys++}`), modRevision: 0 }, headers);

/** Checks the page, a script and a write below `at`, which ends in `/jobs`. */
async function expectConsoleAt(at: string): Promise<void> {
  for (const page of [`${at}?a=1`, `${at}/`]) {
    const [, source] = /<script src="(.*?)"/.exec(await (await get(page)).text())!;
    const script = await fetch(new URL(source!, `http://${page}`), { redirect: "manual" });
    expect(script.headers.get("content-type")).toContain("text/javascript");
  }
  expect(await put(at)).toEqual({ status: 200, body: { changed: true } });
  expect((await get(`${at}/other`)).status).toBe(404);
}

describe("consoleHandler", () => {
  it.each([
    { parser: "no parser", use: [] },
    { parser: "express.json", use: [express.json()] },
    { parser: "express.raw", use: [express.raw({ type: "*/*" })] },
  ])("serves below nested routers of Express, after $parser", async ({ use }) => {
    const router = express.Router().use("/jobs", ...use, consoleHandler(engine));
    const { at } = await serve(express().use("/admin", router));
    await expectConsoleAt(`${at}/admin/jobs`);
    const many = await consoleCall(`${at}/admin/jobs`, "keys", { a: Array(100).fill(0) });
    expect(many.body.message).toContain("more than 64 JSON values");
  });

  it("leaves other paths to the application", async () => {
    const app = express().use(consoleHandler(engine, { basePath: "/jobs/" }));
    const { at } = await serve(app.use((_, response) => void response.status(418).end()));
    const paths = ["/jobs/", "/jobs/other", "/jobsapi/keys", "/%6aobs/", "/"];
    const responses = await Promise.all(paths.map((path) => get(at + path)));
    expect(responses.map(({ status }) => status)).toEqual([200, 418, 418, 418, 418]);
  });

  it("serves with Fastify, gives readOnly its request, and lets it close", async () => {
    const fastify = Fastify();
    onTestFinished(() => fastify.close());
    const readOnly = (request: FastifyRequest) => "viewer" in request.headers || !request.id;
    const handler = consoleHandler(engine, { readOnly });
    await fastify.register(async (admin) => admin.all("/jobs*", handler), { prefix: "/admin" });
    const port = await freePort();
    await fastify.listen({ port, host: "127.0.0.1" });
    const at = `127.0.0.1:${port}/admin/jobs`;
    await expectConsoleAt(at);
    expect((await put(at, { viewer: "1" })).status).toBe(403);
    const stream = await openStream(at, "watch");
    await Promise.all([fastify.close(), stream.text()]);
  });

  it("serves with node:http, and lets the server close while a page is open", async () => {
    const { server, at } = await serve(consoleHandler(engine, { basePath: "/admin/jobs" }));
    server.keepAliveTimeout = 600_000;
    await expectConsoleAt(`${at}/admin/jobs`);
    const stream = await openStream(`${at}/admin/jobs`);
    expect(stream.headers.get("cache-control")).toContain("no-transform");
    await Promise.all([once(server.close(), "close"), stream.text()]);
  });

  it("serves HTTP/2, and lets that server close too", async () => {
    const server = createHttp2Server(consoleHandler(engine));
    const origin = `http://${await listenOn(server)}`;
    const session = connectHttp2(origin);
    onTestFinished(() => session.destroy());
    const statusOf = async (path: string, from: string) => {
      const headers = { ":method": "POST", ":path": path, origin: from, ...callHeaders };
      const [response] = await once(session.request(headers).end("{}").resume(), "response");
      return response[":status"];
    };
    using warn = vi.spyOn(process, "emitWarning");
    expect(await statusOf("/api/keys", "http://other.test")).toBe(403);
    expect(await statusOf("/api/keys", origin)).toBe(200);
    expect(await statusOf("/api/overview", origin)).toBe(200);
    server.close();
    await once(server, "close");
    expect(warn).not.toHaveBeenCalled();
  });

  it("ends a stream after a minute, so that the login is checked again", async () => {
    const stream = await openStream((await serve(consoleHandler(engine))).at);
    const { nowMs } = realTime;
    using _ = vi.spyOn(realTime, "nowMs").mockImplementation(() => nowMs() + 60_000);
    expect(await stream.text()).toContain("event: renew\n");
  });

  it("opens no stream for a client that left during the login check", async () => {
    const handler = consoleHandler(engine);
    const app = express().use(express.json(), (request, response) => {
      if (request.path !== "/api/overview") return handler(request, response);
      response.once("close", () => handler(request, response)).destroy();
    });
    const { at } = await serve(app);
    for (let count = 0; count < 32; count++) await expect(openStream(at)).rejects.toThrow();
    expect((await consoleCall(at, "watch", { revision: 0 })).status).toBe(200);
  });

  it("accepts only its own origin, or one that is configured", async () => {
    const { at } = await serve(consoleHandler(engine, { origins: ["http://ops.test"] }));
    const statusOf = async (headers: object) => (await put(at, headers)).status;
    expect(await statusOf({ origin: `http://${at}` })).toBe(200);
    expect(await statusOf({ origin: "http://ops.test" })).toBe(200);
    expect(await statusOf({ origin: "https://a.test", "sec-fetch-site": "same-origin" })).toBe(200);
    expect(await statusOf({ origin: "http://a.test", "x-forwarded-host": "a.test" })).toBe(403);
    expect(await statusOf({ origin: "http://127.0.0.1:1" })).toBe(403);
    expect(await statusOf({ origin: "null" })).toBe(403);
    expect(await statusOf({ "sec-fetch-site": "cross-site" })).toBe(403);
  });

  it.each([
    { name: "true", readOnly: true, errors: 0 },
    { name: "a function that resolves to true", readOnly: async () => true, errors: 0 },
    { name: "a function that returns nothing", readOnly: () => undefined as never, errors: 4 },
    { name: "a function that fails", readOnly: () => Promise.reject(new Error("no")), errors: 4 },
  ])("changes nothing if readOnly is $name", async ({ readOnly, errors }) => {
    const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
    const { at } = await serve(consoleHandler(engine, { readOnly, logger }));
    expect((await consoleCall(at, "session")).body.level).toBe("readOnly");
    expect((await consoleCall(at, "keys")).status).toBe(200);
    for (const path of ["put", "break-lock", "run-schedule"]) {
      const refusal = { status: 403, body: { outcome: "rejected" } };
      expect(await consoleCall(at, path), path).toMatchObject(refusal);
    }
    expect(logger.error).toHaveBeenCalledTimes(errors);
  });

  it.each([
    [{ readonly: true }, 'unknown option "readonly"; did you mean readOnly?'],
    [{ readOnly: "true" }, "readOnly must be"],
    [{ basePath: "admin" }, "basePath must be"],
    [{ origins: ["ops.test"] }, "origins must be"],
    [{ logger: {} }, "logger must"],
    [true, "options must be an object"],
  ])("refuses the options %j", (options, message) => {
    expect(() => consoleHandler(engine, options as never)).toThrow(message);
  });

  it("refuses a client of an engine", () => {
    expect(() => consoleHandler(engine.client() as never)).toThrow("but not engine.client()");
  });
});

describe("the source of consoleHandler", () => {
  const self = { host: { process: { pid: process.pid } } };

  it("can be a SharedEngine, across a takeover and until it closes", async () => {
    const dataDir = join(scratchFolder(), "data");
    await using host = await EmbeddedEngine.start(dataDir, small);
    const first = await serve(consoleHandler(host));
    expect((await consoleCall(first.at, "processes")).body).toMatchObject(self);
    await using guest = await SharedEngine.start(dataDir, small);
    await using _otherHandle = await SharedEngine.start(dataDir, small);
    const { at } = await serve(consoleHandler(guest));
    const stream = await openStream(at, "watch");
    const idle = await openStream(at);
    expect((await consoleCall(at, "admin")).body).toMatchObject({ nodeId: 1 });
    await host.close();
    await guest.client().put("after", "");
    expect((await put(at)).status).toBe(200);
    expect((await consoleCall(at, "processes")).body).toMatchObject(self);
    expect((await consoleCall(at, "admin")).body).toMatchObject({ nodeId: 1 });
    let events = "";
    for await (const chunk of stream.body!) {
      events += Buffer.from(chunk).toString();
      if (events.includes(base64("after"))) break;
    }
    expect(events).toContain(base64("after"));
    await Promise.all([guest.close(), idle.text()]);
    expect((await put(at)).body).toMatchObject({ code: "CLOSED", outcome: "rejected" });
  });

  it("can be a ThreadedEngine", async () => {
    await using threaded = await ThreadedEngine.start(join(scratchFolder(), "data"), small);
    const { at } = await serve(consoleHandler(threaded));
    expect((await put(at)).status).toBe(200);
    expect((await consoleCall(at, "processes")).body).toMatchObject(self);
    expect((await consoleCall(at, "admin")).body).toMatchObject({ nodeId: 1 });
  });

  it("can be a remote client, whose permissions apply", async () => {
    const listen = `127.0.0.1:${await freePort()}`;
    await using node = await EmbeddedEngine.startInMemory({ listen });
    const { auth } = node;
    await auth.addUser("root", { password: "r" });
    await auth.grantRole("root", "root");
    await auth.addUser("alice", { password: "a" });
    await auth.addRole("team");
    await auth.grantPermission("team", "readwrite", { prefix: "key" });
    await auth.grantRole("alice", "team");
    await auth.enable();
    await using client = await connect([listen], { user: "alice", password: "a" });
    const { at } = await serve(consoleHandler(client));
    expect((await put(at)).status).toBe(200);
    expect((await consoleCall(at, "run-schedule", { name: "a" })).status).toBe(403);
    expect((await consoleCall(at, "admin")).body).toMatchObject({ nodeId: 1 });
    expect((await consoleCall(at, "session")).body).not.toHaveProperty("directory");
    await auth.deleteUser("alice");
    expect((await put(at)).status).toBe(403);
    const stream = await openStream(at);
    await Promise.all([client.close(), stream.text()]);
  });
});
