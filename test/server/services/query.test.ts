// @group processes
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../../src/base/errors.ts";
import { decodeKvQueryResult } from "../../../src/wire/codec/kv-query-result-decoder.ts";
import { startTestServer, type TestServer } from "../test-server.ts";

const QUERY = "/d_engine.kv.v1.KvService/Query";
/** An encoded range query for the key `k` at revision 7. */
const rangeOfK = "0a 07 0a 05 0a 01 6b 20 07";

let test: TestServer;
beforeEach(async () => {
  test = await startTestServer();
});
afterEach(async () => {
  await test[Symbol.asyncDispose]();
  expect(test.bugs).toEqual([]);
});

describe("KvService.Query", () => {
  it("returns the node's result at the requested consistency level", async () => {
    const result = { kind: "range" as const, entries: [], count: 2, more: true, revision: 7 };
    test.node.queryResult = result;
    const { body } = await test.raw.unary(QUERY, hex(`${rangeOfK} 10 01`));
    expect(decodeKvQueryResult(body ?? hex(""))).toEqual(result);
    expect(test.node.queries).toMatchObject([{ kind: "range", revision: 7 }]);
    expect(test.node.seen).toMatchObject([{ options: { consistency: "linearizable" } }]);
  });

  it.each([
    { name: "a missing query", request: "" },
    { name: "a query without a kind", request: "0a 00" },
    { name: "a query kind from a newer version", request: "0a 04 fa 01 01 00" },
    { name: "malformed bytes", request: "0a 05 0a" },
    { name: "an unknown consistency level", request: `${rangeOfK} 10 07` },
  ])("rejects $name with INVALID_ARGUMENT", async ({ request }) => {
    const answer = await test.raw.unary(QUERY, hex(request));
    expect(answer).toMatchObject({
      status: "INVALID_ARGUMENT",
      trailers: { "x-d-engine-code": "4003" },
    });
  });

  it.each([
    { code: "COMPACTED", status: "FAILED_PRECONDITION", number: "10007" },
    { code: "LEASE_NOT_FOUND", status: "FAILED_PRECONDITION", number: "10008" },
    { code: "OUTCOME_UNKNOWN", status: "DEADLINE_EXCEEDED", number: "10000" },
    { code: "CLUSTER_UNAVAILABLE", status: "UNAVAILABLE", number: "4005" },
  ] as const)(
    "maps $code to $status and includes the error number",
    async ({ code, status, number }) => {
      test.node.refusal = new EngineError(code, "no");
      const answer = await test.raw.unary(QUERY, hex(rangeOfK));
      expect(answer).toMatchObject({ status, trailers: { "x-d-engine-code": number } });
    },
  );
});

function hex(text: string): Buffer {
  return Buffer.from(text.replaceAll(" ", ""), "hex");
}
