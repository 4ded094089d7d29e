// @group interop
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { readJsonRequest } from "../../src/etcd/json/json-requests.ts";
import { InvalidJson } from "../../src/etcd/json/json-tokens.ts";
import { ROUTES } from "../../src/etcd/json/routes.ts";
import { ANONYMOUS } from "../../src/member/node/kv-node/caller.ts";
import { runToCompletion } from "../../src/store/kv/parts.ts";
import { KV, type TxnRequest, toJson } from "../../src/wire/proto/etcd.ts";
import { create, type DescMessage, fromBinary } from "../../src/wire/proto/index.ts";
import { Bed, type HttpResult } from "./bed.ts";
import { isEitherError } from "./comparable.ts";
import { EtcdProcess, hasReference } from "./etcd-process.ts";
import { type Draw, JsonSpelling } from "./json-spelling.ts";
import { oddSteps } from "./odd-requests.ts";
import { steps } from "./requests.ts";

/**
 * The documented cases in which d-engine refuses what etcd accepts: an unknown enum name, and a put
 * and a delete that overlap. These requests are not sent to etcd, so that the stores stay equal.
 */
const stricter = /invalid value for enum field \w+: \\"|duplicate key given/;

const parseError =
  /^(?:proto:|invalid (?:character|escape sequence|surrogate pair)|unexpected EOF)/;

/**
 * Two more documented differences, which a spelling fault can produce: a compaction at revision 0,
 * and a negative revision in a transaction's range. These requests are sent to neither server.
 */
function hasOddRevision(route: string, body: string): boolean {
  const decode = <Schema extends DescMessage>(schema: Schema) =>
    fromBinary(schema, runToCompletion(readJsonRequest(schema, Buffer.from(body))));
  try {
    if (route === "/kv/compaction") return decode(KV.method.compact.input).revision === 0n;
    return route === "/kv/txn" && readsNegativeRevision(decode(KV.method.txn.input));
  } catch (error) {
    if (error instanceof InvalidJson) return false;
    throw error;
  }
}

function readsNegativeRevision({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some(({ request }) => {
    if (request.case === "requestTxn") return readsNegativeRevision(request.value);
    return request.case === "requestRange" && request.value.revision < 0n;
  });
}

async function fetchFrom(etcd: EtcdProcess, method: string, path: string, text: string) {
  const body = text === "" ? null : text;
  const response = await fetch(`http://${etcd.address}${path}`, {
    method,
    body,
    redirect: "manual",
  });
  return { status: response.status, text: await response.text() };
}

describe.runIf(hasReference)("the JSON gateway (needs npm run etcd-reference)", () => {
  it("responds to random requests, valid and invalid, like etcd's", async () => {
    const numRuns = Number(process.env.STEPS ?? 1_000);
    await using etcd = await EtcdProcess.startReference();
    const ours = await Bed.start();
    const draws = await fc.sample(fc.noBias(fc.nat()), { numRuns: 10_007 });
    let drawn = 0;
    const draw: Draw = (count) => draws[drawn++ % draws.length]! % count;
    const mixed = fc.oneof({ weight: 6, arbitrary: steps }, { weight: 1, arbitrary: oddSteps });
    for (const [at, stepAt] of (await fc.sample(mixed, { numRuns })).entries()) {
      const { method, request } = stepAt(BigInt(Math.max(1, ours.running.store.revision)));
      const [route] = Object.entries(ROUTES).find(([, { name }]) => name === method.name)!;
      const message = create(method.input, request as never);
      const json = toJson(method.input, message, { useProtoFieldName: true });
      // In other services, a fault could ask for a lease with a random ID, or wait for a lock.
      const faults = method.parent === KV ? [0, 20, 200][draw(3)]! : 0;
      const body = new JsonSpelling(draw, faults).body(method.input, json);
      if (hasOddRevision(route, body)) continue;
      const where = `step ${at}, ${route} ${body.slice(0, 4_000)}`;
      const own = await ours.request("POST", `/v3${route}`, Buffer.from(body)).catch((cause) => {
        throw new Error(where, { cause });
      });
      if (stricter.test(own.text)) continue;
      const theirs = await fetchFrom(etcd, "POST", `/v3${route}`, body);
      expect(shown(own, body), where).toEqual(shown(theirs, body));
    }
  });

  it("has the routes, methods and stream formats of etcd's", async () => {
    await using etcd = await EtcdProcess.startReference();
    const ours = await Bed.start();
    const routes = Object.entries(ROUTES);
    const withOneRequest = routes.filter(([, { methodKind }]) => methodKind !== "bidi_streaming");
    const paths = ["/", "/v3", "/v3/", "/v3/kv", "/v3/kv/put/", "/v3/KV/put", "/v3alpha/kv/put"];
    const requests = [
      ...routes.map(([route]) => ["GET", `/v3${route}`, ""]),
      ...withOneRequest.map(([route]) => ["POST", `/v3beta${route}`, "[]"]),
      ...[...paths, "//v3/kv/put", "/v3/kv//put", "/v3/kv/%70ut"].map((path) => ["POST", path, ""]),
      ...["PUT", "DELETE", "OPTIONS"].map((method) => [method, "/v3/kv/range", ""]),
      ...["/version", "/health", "/readyz"].map((path) => ["POST", path, ""]),
      ["POST", "/v3/lease/grant", '{"ID":7587822556486125057,"TTL":600}'],
      ["POST", "/v3/lease/keepalive", ""],
      ["POST", "/v3/lease/keepalive", '{"ID":7587822556486125057}{"ID":2}\n{"ID":"x"}{"ID":3}'],
      ["POST", "/v3/auth/user/add", '{"name":"root","password":"one"}'],
      ["POST", "/v3/auth/user/grant", '{"user":"root","role":"root"}'],
      ["POST", "/v3/auth/enable", ""],
      ["POST", "/v3/maintenance/snapshot", ""],
      ["POST", "/v3/maintenance/hashkv", ""],
      ["POST", "/v3/lease/keepalive", '{"ID":2}'],
    ] as const;
    for (const [method = "", path = "", body = ""] of requests) {
      const own = await ours.request(method, path, Buffer.from(body));
      const theirs = await fetchFrom(etcd, method, path, body);
      expect.soft(shown(own, body), `${method} ${path} ${body}`).toEqual(shown(theirs, body));
      if (path === "/v3/auth/enable") ours.httpCall.caller = ANONYMOUS;
    }
  });
});

/** Normalizes white space, which etcd varies on purpose, but keeps the order of fields. */
function shown({ status, text }: HttpResult, request: string): unknown {
  if (!text.startsWith("{")) return { status, text };
  if (isEitherError(request, text)) return "a state error";
  // etcd's order is unspecified for ties in a descending sort.
  const mayHaveTies = /"sort_?order"\s*:\s*(?:"DESCEND"|2)/i.test(request);
  const normalized = (name: string, value: unknown): unknown => {
    if (["cluster_id", "member_id", "raft_term"].includes(name)) return undefined;
    if (name === "kvs" && mayHaveTies) return (value as unknown[]).length;
    if (name === "leases" || name === "keys")
      return (value as unknown[]).map((one) => JSON.stringify(one)).sort();
    // The remaining time of a lease depends on the clock.
    if (name === "TTL") return Math.sign(Number(value));
    // Each parser has its own words for invalid JSON.
    const isParseError = name === "message" && parseError.test(`${value}`);
    return isParseError ? "invalid JSON" : value;
  };
  const lines = text
    .split("\n")
    .map((line) => line && JSON.stringify(JSON.parse(line), normalized));
  return { status, lines };
}
