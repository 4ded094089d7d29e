import { beforeEach, describe, expect, it, vi } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import type { HttpCall } from "../../member/node/streams/http-call.ts";
import { jsonGateway } from "./gateway.ts";

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const a = base64("a");

describe("the etcd JSON gateway", () => {
  let bed: Bed;

  beforeEach(async () => {
    bed = await Bed.start();
  });

  /** Sends a request and returns the response's status and lines. */
  const ask = async (path: string, body: unknown, method = "POST", query = "") => {
    const told: { status: number; lines: unknown[] } = { status: 0, lines: [] };
    let isOver = false;
    const call: HttpCall = {
      ...bed.httpCall,
      ...{
        method,
        path,
        query,
        body: Buffer.from(typeof body === "string" ? body : JSON.stringify(body)),
      },
      answer: (status, contentType, text) => {
        const isJson = contentType === "application/json";
        Object.assign(told, { status, lines: [isJson ? JSON.parse(`${text}`) : text] });
        isOver = true;
      },
      write: (_, part, taken) => {
        Object.assign(told, { status: 200 });
        told.lines.push(JSON.parse(part));
        taken?.();
      },
      end: () => {
        isOver = true;
      },
    };
    bed.http(call);
    await bed.running.clock.advanceUntil(() => isOver || told.lines.length > 1);
    return told;
  };

  it("accepts snake_case and camelCase names and quoted numbers, and ignores unknown fields", async () => {
    await ask("/v3/kv/put", { key: a, value: a });
    const snake = { key: a, range_end: "AA==", limit: "1", sort_order: "DESCEND", unknown: 1 };
    const camel = { key: a, rangeEnd: "AA==", limit: 1, sortOrder: 2 };
    const found = { kvs: [{ key: a, value: a, mod_revision: "2", version: "1" }], count: "1" };
    for (const request of [snake, camel]) {
      expect(await ask("/v3/kv/range", request)).toMatchObject({ status: 200, lines: [found] });
    }
  });

  it.each([
    { name: "a future revision", body: { key: a, revision: 9 }, status: 400, code: 11 },
    { name: "no key", body: {}, status: 400, code: 3 },
    { name: "invalid JSON", body: "{", status: 400, code: 3 },
  ])("reports errors like etcd's gateway: $name", async ({ body, status, code }) => {
    const message = expect.any(String);
    expect(await ask("/v3/kv/range", body)).toEqual({ status, lines: [{ code, message }] });
  });

  it("drops the connection and reports a bug if it cannot even write the error response", async () => {
    const failure = new Error("cannot write");
    const drop = vi.fn();
    const reported = await new Promise((onBug) => {
      const setup = { services: [], pages: {}, inTurns: vi.fn(), checkCaller: vi.fn(), onBug };
      jsonGateway({ ...setup, corsOrigins: [] })({
        ...{ ...bed.httpCall, method: "GET", path: "/v3/kv/put", body: new Uint8Array(0) },
        ...{ write: vi.fn(), end: vi.fn(), drop },
        answer: () => {
          throw failure;
        },
      });
    });
    expect(reported).toBe(failure);
    expect(drop).toHaveBeenCalledOnce();
  });

  it("returns an error status if a stream fails before its first message", async () => {
    const lines = [{ error: { code: 3, message: expect.any(String) } }];
    expect(await ask("/v3/lease/keepalive", "{")).toEqual({ status: 400, lines });
  });

  it("responds to the requests of a stream that precede an invalid one, as etcd does", async () => {
    const { status, lines } = await ask("/v3/lease/keepalive", '{"ID":9}} {"ID":8}');
    expect({ status, lines }).toMatchObject({ status: 200, lines: [{ result: { ID: "9" } }] });
  });

  it.each([
    { origins: [], origin: "https://a.example", header: undefined, isAccepted: false },
    { origins: [], origin: "http://node:2379", header: undefined, isAccepted: true },
    { origins: ["*"], origin: "https://a.example", header: "*", isAccepted: true },
    { origins: ["https://a.example"], origin: "https://b.example", isAccepted: false },
    { origins: ["null"], origin: "null", header: "null", isAccepted: true },
  ])("admits a page from $origin with origins $origins: $isAccepted", (given) => {
    const { origins: corsOrigins, origin, header, isAccepted } = given;
    const parts = { services: [], pages: {}, inTurns: vi.fn(), checkCaller: vi.fn() };
    const gateway = jsonGateway({ ...parts, corsOrigins, onBug: vi.fn() });
    const headers = {
      get: (name: string) => ({ origin: [origin], host: ["node:2379"] })[name] ?? [],
    };
    const [sent, answer] = [new Map<string, string>(), vi.fn()];
    gateway({
      ...{ ...bed.httpCall, method: "OPTIONS", path: "/v3/kv/put", body: new Uint8Array(0) },
      ...{ headers, answer, write: vi.fn(), end: vi.fn(), setHeader: sent.set.bind(sent) },
    });
    expect(answer).toHaveBeenCalledWith(200, expect.any(String), "");
    expect(sent.get("access-control-allow-origin")).toBe(header);
    expect(gateway.acceptsWebSocket?.("/v3/watch", headers)).toBe(isAccepted);
  });

  it("writes one line per stream message", async () => {
    await ask("/v3/kv/put", { key: a });
    const { lines } = await ask("/v3/watch", { create_request: { key: a, start_revision: 1 } });
    expect(lines).toMatchObject([
      { result: { created: true } },
      { result: { events: [{ kv: { key: a, mod_revision: "2" } }] } },
    ]);
    const renewed = await ask("/v3/lease/keepalive", { ID: 9 });
    expect(renewed.lines).toMatchObject([{ result: { ID: "9" } }]);
  });

  it("serves the health and metrics pages and rejects unknown routes", async () => {
    expect(await ask("/health", "", "GET")).toEqual({
      status: 200,
      lines: [{ health: "true", reason: "" }],
    });
    const { lines } = await ask("/readyz", "", "GET", "verbose&exclude=non_learner");
    expect(lines).toEqual([
      "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\nok\n",
    ]);
    expect((await ask("/metrics", "", "GET")).lines[0]).toContain("\netcd_server_has_leader 1\n");
    const notFound = { code: 5, message: "Not Found" };
    expect(await ask("/v3/kv/none", {})).toEqual({ status: 404, lines: [notFound] });
    expect(await ask("/none", {})).toEqual({ status: 404, lines: ["404 page not found\n"] });
    expect(await ask("/v3/maintenance/downgrade", {})).toMatchObject({ status: 501 });
    expect(await ask("/v3/kv/put", "", "GET")).toMatchObject({ status: 501 });
  });
});
