// @group processes
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { describe, expect, it } from "vitest";
import { silentLogger } from "../../src/base/ports/logger.ts";
import type { ConsoleLevel } from "../../src/console/api-types.ts";
import { Console } from "../../src/console/console.ts";
import { resolveSettings } from "../../src/member/server/settings/options.ts";
import { startKvNode } from "../../src/member/server/start-kv-node.ts";
import { reportsSlowLoop } from "./busy-machine.ts";
import { base64, consoleCall } from "./console-call.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";

const adminListen = "127.0.0.1:0";

describe("the console access level", () => {
  it.each([
    { level: "off", expected: { session: 404, keys: 404, put: 404 } },
    { level: undefined, expected: { session: 200, keys: 403, put: 403 } },
    { level: "readOnly", expected: { session: 200, keys: 200, put: 403 } },
    { level: "full", expected: { session: 200, keys: 200, put: 200 } },
  ] as const)("limits the available operations when set to $level", async ({ level, expected }) => {
    const engine = await readyEngine({ adminListen, console: level });
    const fields = { key: base64("k"), value: base64("v"), modRevision: 0 };
    for (const [path, status] of Object.entries(expected)) {
      const response = await fetch(`http://${engine.adminAddress}/api/${path}`, {
        method: "POST",
        headers: { "content-type": "application/json", "x-d-engine-console": "1" },
        body: JSON.stringify(fields),
      });
      await response.text();
      expect([path, response.status]).toEqual([path, status]);
    }
    const page = await fetch(`http://${engine.adminAddress}/`);
    expect([page.status, (await page.text()).includes("<title>d-engine")]).toEqual(
      level === "off" ? [404, false] : [200, true],
    );
    expect((await fetch(`http://${engine.adminAddress}/health`)).status).toBe(200);
  });

  it("is rejected if it is unknown", async () => {
    const given = { adminListen, console: "all" as ConsoleLevel };
    const start = engineIn(temporaryDirectory(), given);
    await expect(start).rejects.toThrow("console must be one of off, status, readOnly, full");
  });

  it("causes a startup warning if it lets anyone on the network read keys", async () => {
    const lines: string[] = [];
    const logger = { ...silentLogger, warn: (line: string) => void lines.push(line) };
    await engineIn(temporaryDirectory(), { adminListen: "0.0.0.0:0", console: "readOnly", logger });
    expect(lines.filter((line) => !reportsSlowLoop(line))).toEqual([
      expect.stringContaining("anyone who can reach 0.0.0.0:0 can read keys"),
    ]);
  });

  it("denies remote access over plain HTTP when clients must use TLS", async () => {
    const parts = { segmentBytes: 4 * 1024 * 1024 };
    const started = await startKvNode(temporaryDirectory(), resolveSettings(parts));
    const options = { started, level: "full", listen: adminListen, logger: silentLogger } as const;
    const site = await Console.open({ ...options, clientsNeedTls: true });
    let from = "10.0.0.9";
    const server = createServer((request, response) => {
      Object.defineProperty(request.socket, "remoteAddress", { value: from, configurable: true });
      site?.answer(request, response, request.url ?? "/");
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const at = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    try {
      expect((await consoleCall(at, "session")).body.closed).toContain("tunnel");
      for (const path of ["keys", "login", "put"]) {
        expect((await consoleCall(at, path)).body.code).toBe("PERMISSION_DENIED");
      }
      from = "::ffff:127.0.0.1";
      expect((await consoleCall(at, "keys")).status).toBe(200);
    } finally {
      site?.close();
      server.close();
      server.closeAllConnections();
      await started.node.driver.close();
    }
  });
});

describe("the console under hostile requests", () => {
  const json = "Content-Type: application/json\r\nX-D-Engine-Console: 1\r\n";
  const call = (head: string, body = "{}"): string =>
    `POST /api/keys HTTP/1.1\r\nConnection: close\r\n${head}Content-Length: ${body.length}\r\n\r\n${body}`;
  const here = "Host: 127.0.0.1\r\n";

  it("responds with the right status codes and keeps the node running", async () => {
    const engine = await readyEngine({ adminListen, console: "full" });
    const [host, port] = engine.adminAddress!.split(":");
    const ask = (bytes: string): Promise<string> =>
      new Promise((resolve) => {
        const socket = connect(Number(port), host, () => socket.write(bytes));
        let answer = "";
        socket.on("data", (piece) => {
          answer += piece.toString();
        });
        socket.on("error", () => undefined); // the server may reject the request mid-upload
        socket.on("close", () => resolve(answer.split(" ")[1] ?? ""));
      });
    const table: readonly (readonly [string, string, string])[] = [
      ["a normal request from the page", "200", call(here + json)],
      ["an API call through DNS rebinding", "421", call(`Host: evil.example\r\n${json}`)],
      [
        "a page request through DNS rebinding",
        "421",
        "GET / HTTP/1.1\r\nHost: evil.example:80\r\nConnection: close\r\n\r\n",
      ],
      ["a cross-site form post", "403", call(`${here}Content-Type: text/plain\r\n`)],
      [
        "a non-JSON content type",
        "415",
        call(`${here}Content-Type: text/plain\r\nX-D-Engine-Console: 1\r\n`),
      ],
      ["a cross-site fetch", "403", call(`${here}${json}Sec-Fetch-Site: cross-site\r\n`)],
      ["a CORS preflight", "405", `OPTIONS /api/keys HTTP/1.1\r\n${here}Connection: close\r\n\r\n`],
      ["a GET request", "405", `GET /api/keys HTTP/1.1\r\n${here}Connection: close\r\n\r\n`],
      ["malformed JSON", "400", call(here + json, "{")],
      ["a JSON array as the body", "400", call(here + json, "[]")],
      ["an oversized body", "413", call(here + json, `{"prefix":"${"A".repeat(600_000)}"}`)],
      ["a field of the wrong type", "400", call(here + json, '{"prefix":{"__proto__":[]}}')],
      ["a number out of range", "400", call(here + json, '{"limit":1e9}')],
      [
        "path traversal",
        "404",
        `GET /console/../package.json HTTP/1.1\r\n${here}Connection: close\r\n\r\n`,
      ],
      [
        "an inherited property name as the path",
        "404",
        `GET /constructor HTTP/1.1\r\n${here}Connection: close\r\n\r\n`,
      ],
    ];
    for (const [name, status, bytes] of table)
      expect([name, await ask(bytes)]).toEqual([name, status]);
    // Disconnect in the middle of the body.
    const broken = connect(Number(port), host, () => {
      broken.write(call(here + json).replace("Length: 2", "Length: 9"), () => broken.destroy());
    });
    await new Promise((resolve) => broken.once("close", resolve));
    expect((await consoleCall(engine.adminAddress, "keys")).status).toBe(200);
    expect(engine.state).toBe("running");
  });

  it("limits the number of open browser pages and frees their slots when they close", async () => {
    const engine = await readyEngine({ adminListen, console: "full" });
    const at = engine.adminAddress;
    const open = new AbortController();
    const stream = () =>
      fetch(`http://${at}/api/overview`, {
        method: "POST",
        headers: { "content-type": "application/json", "x-d-engine-console": "1" },
        body: "{}",
        signal: open.signal,
      });
    // Keep the responses: `fetch` cancels the stream of one that is garbage-collected.
    const answers = await Promise.all(Array.from({ length: 34 }, stream));
    expect(answers.filter(({ status }) => status === 429)).toHaveLength(2);
    expect((await fetch(`http://${at}/health`)).status).toBe(200);
    open.abort();
    await Promise.allSettled(answers.map((answer) => answer.text()));
    await expect
      .poll(async () => (await consoleCall(at, "overview")).status, { timeout: 10_000 })
      .toBe(200);
  });
});
