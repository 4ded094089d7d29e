// @group processes
import { once } from "node:events";
import { Agent, createServer, request as send } from "node:http";
import { text } from "node:stream/consumers";
import { getRequestListener } from "@hono/node-server";
import { Hono } from "hono";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { realTime } from "../../src/base/timing/real-time.ts";
import { connectLazily } from "../../src/client/index.ts";
import { type ConsoleHandlerOptions, consoleFetchHandler } from "../../src/host/console.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { base64 } from "./console-call.ts";
import { listenOn } from "./mounted-app.ts";

let engine: EmbeddedEngine;
beforeEach(async () => {
  engine = await EmbeddedEngine.startInMemory();
  return () => engine.close();
});

const basePath = "/admin";
const callHeaders = { "content-type": "application/json", "x-d-engine-console": "1" };
const newKey = JSON.stringify({ key: base64("key"), modRevision: 0 });

const requestTo = (path: string, init?: RequestInit) => new Request(`http://url.test${path}`, init);
const callOf = (name: string, headers = {}, body: string | ReadableStream | null = newKey) =>
  requestTo(`/admin/api/${name}`, {
    method: "POST",
    headers: { ...callHeaders, ...headers },
    body,
    duplex: "half",
  });
const handle = (request: Request, options?: ConsoleHandlerOptions<Request>) =>
  consoleFetchHandler(engine, { basePath, ...options })(request);

describe("consoleFetchHandler", () => {
  it.each(["/admin", "/admin/"])(
    "serves the page at %s, with three immutable files",
    async (at) => {
      const page = await handle(requestTo(at));
      expect([page.status, page.headers.get("cache-control")]).toEqual([200, "no-store"]);
      expect(page.headers.get("content-security-policy")).toContain("frame-ancestors 'none'");
      const files = new Set((await page.text()).match(/(?<=(?:src|href)=")[^#"]+/g));
      expect(files.size).toBe(3);
      for (const file of files) {
        const { byteLength } = await (await handle(requestTo(at + file))).arrayBuffer();
        const { body, headers } = await handle(requestTo(at + file, { method: "HEAD" }));
        expect([body, headers.get("content-length")]).toEqual([null, String(byteLength)]);
        expect(headers.get("cache-control")).toBe("private, max-age=31536000, immutable");
      }
      const outdated = await handle(requestTo(`${at}?asset=main-0`));
      expect([outdated.status, outdated.headers.get("cache-control")]).toEqual([404, "no-store"]);
    },
  );

  it.each(["/", "/%61dmin", "/adminapi/keys", "/admin/other"])(
    "does not serve %s",
    async (path) => {
      const response = await handle(requestTo(path));
      expect(response.status).toBe(404);
      expect(await response.text()).toContain('basePath is "/admin"');
    },
  );

  it.each([
    [200, { host: "app.test", origin: "http://app.test" }],
    [200, { host: "app.test", origin: "http://ops.test" }],
    [200, { origin: "https://app.test", "sec-fetch-site": "same-origin" }],
    [403, { host: "app.test", origin: "http://url.test", "x-forwarded-host": "url.test" }],
    [403, { origin: "http://url.test" }],
    [403, { "sec-fetch-site": "same-site" }],
    [403, { "x-d-engine-console": "" }],
    [403, { viewer: "1" }],
    [415, { "content-type": "text/plain" }],
  ])("responds with %i to a write with %j", async (status, headers) => {
    const response = await handle(callOf("put", headers), {
      origins: ["http://ops.test"],
      readOnly: (request) => request.headers.has("viewer"),
    });
    expect(response.status).toBe(status);
    expect((await engine.client().get("key")) !== undefined).toBe(status === 200);
    // A request without `Host` came over HTTP/2, which forbids this header.
    expect(response.headers.has("connection")).toBe("host" in headers);
  });

  it("refuses a body that is endless, broken, missing or already read", async () => {
    const cancel = vi.fn();
    const endless = new ReadableStream({ pull: (to) => to.enqueue(Buffer.alloc(65_536)), cancel });
    const broken = new ReadableStream({ pull: (to) => to.error(new Error("aborted")) });
    const calls = [endless, broken, null, "{}"].map((body) => callOf("keys", {}, body));
    await calls[3]!.text();
    const responses = await Promise.all(calls.map((call) => handle(call)));
    expect(responses.map(({ status }) => status)).toEqual([413, 400, 400, 500]);
    expect(cancel).not.toHaveBeenCalled();
  });

  it("makes one client, at the first request, and limits all handlers together", async () => {
    using client = vi.spyOn(engine, "client");
    consoleFetchHandler(engine);
    expect(client).not.toHaveBeenCalled();
    const nowMs = realTime.nowMs();
    using _ = vi.spyOn(realTime, "nowMs").mockReturnValue(nowMs);
    const calls = Array.from({ length: 61 }, () => handle(callOf("session")));
    expect((await Promise.all(calls)).filter(({ status }) => status === 429)).toHaveLength(1);
    expect(client).toHaveBeenCalledOnce();
  });

  it("refuses calls if its source closed before the first request", async () => {
    for (const source of [engine, connectLazily([`127.0.0.1:${await freePort()}`])]) {
      const handler = consoleFetchHandler(source, { basePath });
      await source.close();
      expect(await (await handler(callOf("session"))).json()).toMatchObject({ code: "CLOSED" });
    }
  });

  it("says what to pass instead of a framework's context", async () => {
    await expect(handle({ request: callOf("put") } as never)).rejects.toThrow("event.request");
  });

  it("lets Hono's server close during a request for events", async () => {
    const hono = new Hono().all("/admin/*", (c) => {
      server.close();
      return handle(c.req.raw);
    });
    const server = createServer(getRequestListener(hono.fetch, { overrideGlobalObjects: false }));
    server.keepAliveTimeout = 600_000;
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());
    const url = `http://${await listenOn(server)}/admin/api/overview`;
    const closed = once(server, "close");
    const sent = send(url, { method: "POST", headers: callHeaders, agent }).end("{}");
    const [response] = await once(sent, "response");
    expect(await text(response)).toBe("event: poll\ndata: {}\n\n");
    expect(response.headers.connection).toBe("close");
    await closed;
  });
});
