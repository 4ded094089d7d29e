import { beforeEach, describe, expect, it } from "vitest";
import { readJsonRequest } from "../../src/etcd/json/json-requests.ts";
import { ROUTES } from "../../src/etcd/json/routes.ts";
import { plainRangeOf } from "../../src/etcd/kv/plain-range.ts";
import { decodeTxn } from "../../src/etcd/kv/txn-decoder.ts";
import { startCluster } from "../../src/member/node/driver/testing/start-kv-node.ts";
import { ANONYMOUS, type Caller } from "../../src/member/node/kv-node/caller.ts";
import {
  Auth,
  fromJson,
  KV,
  type TxnRequest,
  TxnRequestSchema,
} from "../../src/wire/proto/etcd.ts";
import { create, fromBinary, toBinary } from "../../src/wire/proto/index.ts";
import { field, filled } from "../../tools/faults/costly-requests/shapes.mjs";
import { Bed } from "./bed.ts";
import { callerOf } from "./plain-users.ts";

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));
const base64 = (text: string): string => Buffer.from(text).toString("base64");

function countParts<T>(parts: Generator<undefined, T>): {
  readonly count: number;
  readonly value: T;
} {
  for (let count = 1; ; count++) {
    const part = parts.next();
    if (part.done === true) return { count, value: part.value };
  }
}

/**
 * 32 nested transactions, in which each put is followed by ranges that must see it but not the next
 * put.
 */
const nestedJson = {
  compare: [{ key: base64("none"), version: 0 }],
  unknown: [1, { a: ']}\\"' }],
  success: times(32, (outer) => ({
    requestTxn: {
      compare: [],
      failure: null,
      success: times(32, (inner) => 32 * outer + inner).flatMap((at) => [
        { request_put: { key: base64(`k${at}`), value: base64("v".repeat(100)) } },
        { request_range: { key: base64("k"), range_end: base64("l"), count_only: true } },
        { request_range: { key: base64(`k${at + 1}`) } },
      ]),
    },
  })),
};
const nested = fromJson(TxnRequestSchema, nestedJson, { ignoreUnknownFields: true });

describe("a large transaction", () => {
  it("decodes to the same request incrementally as in one step", () => {
    const { count, value } = countParts(decodeTxn(toBinary(TxnRequestSchema, nested), 10_000));
    expect(count).toBeGreaterThan(20);
    expect(toBinary(TxnRequestSchema, value)).toEqual(toBinary(TxnRequestSchema, nested));
  });

  it("converts from JSON to the same request incrementally as in one step", () => {
    const body = Buffer.from(JSON.stringify({ success: [{ request_txn: nestedJson }] }, null, 1));
    const { count, value } = countParts(readJsonRequest(TxnRequestSchema, body));
    const outer = create(TxnRequestSchema, {
      success: [{ request: { case: "requestTxn", value: nested } }],
    });
    expect(count).toBeGreaterThan(5);
    const encoded = toBinary(TxnRequestSchema, fromBinary(TxnRequestSchema, value));
    expect(encoded).toEqual(toBinary(TxnRequestSchema, outer));
  });

  it("lets each range see only the puts before it", async () => {
    const told = await (await Bed.start()).ask(KV.method.txn, nested);
    if (!("answer" in told)) throw new Error(told.text);
    const counts = told.answer.responses
      .flatMap(({ response }) => (response.case === "responseTxn" ? response.value.responses : []))
      .flatMap(({ response }) =>
        response.case === "responseRange" ? [Number(response.value.count)] : [],
      );
    expect(counts).toEqual(times(1_024, (at) => [at + 1, 0]).flat());
  });

  it("evaluates its compares against the state at its start if it is read-only", async () => {
    const bed = await Bed.start();
    await bed.ask(KV.method.txn, nested);
    const span = { key: base64("k"), range_end: base64("l") };
    const last = { key: base64("k999") };
    const compares: TxnRequest = fromJson(TxnRequestSchema, {
      compare: times(128, () => ({ ...span, version: 1 })),
      success: [{ request_range: { ...last, serializable: true } }],
    });
    const order: string[] = [];
    const reading = bed.begin(KV.method.txn, compares).finally(() => order.push("read"));
    await bed.ask(KV.method.put, { key: Buffer.from("k999") });
    order.push("written");
    await bed.running.clock.advanceUntil(() => order.length === 2);
    expect(order).toEqual(["written", "read"]);
    expect(await reading).toMatchObject({
      answer: { succeeded: true, responses: [{ response: { value: { kvs: [{ version: 1n }] } } }] },
    });
  });

  it("is rejected with etcd's error before any operation is decoded if it has too many", () => {
    expect(() => decodeTxn(filled(field(1), 50_000), 10_000).next()).toThrow(
      "etcdserver: too many operations in txn request",
    );
  });
});

it("a range request with repeated fields falls back to the decoder that enforces limits", () => {
  expect(plainRangeOf(filled(field(1, "k"), 30))).toBeUndefined();
});

describe("the JSON body parser", () => {
  it.each([
    ["/kv/txn", `{"compare":[${Array(50_000).fill("{}")}]}`],
    ["/kv/put", `{"a":[${Array(50_000).fill("[]")}]}`],
    ["/kv/put", `{${times(50_000, (at) => `"k${at}":0`)}}`],
    ["/watch", `{"create_request":{"filters":[${Array(50_000).fill(0)}]}}`],
  ])("yields while it converts a body with many values for %s (%#)", (route, body) => {
    const { count } = countParts(readJsonRequest(ROUTES[route]!.input, Buffer.from(body)));
    expect(count).toBeGreaterThan(20);
  });

  it.each([
    ["/kv/txn", `{"compare":[${Array(50_000).fill("{}")}]}`, "too many operations in txn request"],
    ["/kv/put", `{"a":${"[".repeat(2_000)}`, "more than 1000 levels of nesting"],
    ["/kv/put", `{"lease":${"9".repeat(2_000_000)}}`, "invalid value for int64 field lease: 999"],
    ["/watch", `{"create_request":{"filters":[${Array(2_000).fill(0)}]}}`, "more than 1024"],
  ])("rejects an oversized request for %s with a short error (%#)", async (route, body, text) => {
    const response = await (await Bed.start()).post(`/v3${route}`, body);
    expect(response).toContain(text);
    expect(response.length).toBeLessThan(300);
  });
});

describe("the etcd API with authentication enabled", () => {
  let leader: Bed;
  let follower: Bed;
  const large = { key: Buffer.from("k"), value: new Uint8Array(2_000) };

  beforeEach(async () => {
    const cluster = await startCluster();
    const beds = Bed.ofCluster(cluster.nodes);
    leader = beds.find(({ running }) => running === cluster.leader())!;
    follower = beds.find((bed) => bed !== leader)!;
    await leader.ask(Auth.method.userAdd, { name: "root", password: "one" });
    await leader.ask(Auth.method.userGrantRole, { user: "root", role: "root" });
    await follower.ask(Auth.method.authEnable, {});
  });

  it("rejects an anonymous caller before parsing a large body, on every route except login", async () => {
    leader.httpCall.caller = ANONYMOUS;
    const body = `{"unknown":[${Array(20_000).fill("{}")}`;
    for (const route of Object.keys(ROUTES)) {
      const expected = route === "/auth/authenticate" ? "unexpected EOF" : "user name is empty";
      expect(await leader.post(`/v3${route}`, body), route).toContain(expected);
    }
  });

  it("rejects an anonymous caller before decoding a large request", async () => {
    const compare = times(30_000, () => ({}));
    expect(await follower.as(undefined).ask(KV.method.txn, { compare })).toEqual({
      status: "INVALID_ARGUMENT",
      text: "etcdserver: user name is empty",
    });
  });

  it("reports a missing key before a missing user in a small request, as etcd does", async () => {
    expect(await leader.as(undefined).ask(KV.method.put, {})).toMatchObject({
      text: "etcdserver: key is not provided",
    });
  });

  it("accepts a token even on a lagging follower that does not know it yet", async () => {
    const given = await leader.ask(Auth.method.authenticate, { name: "root", password: "one" });
    if (!("answer" in given)) throw new Error(given.text);
    const root = callerOf(given.answer.token);
    const caller: Caller = {
      identityIn: (auth) => (auth.roles.has("new") ? root : ANONYMOUS).identityIn(auth),
    };
    await leader.ask(Auth.method.roleAdd, { name: "new" });
    expect(follower.running.node.auth.state.roles.has("new")).toBe(false);
    expect(await follower.ask(KV.method.put, large, caller)).toHaveProperty("answer");
  });
});
