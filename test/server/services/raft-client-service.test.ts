// @group processes
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../../src/base/errors.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { client, fromBinary, error as wire } from "../../../src/wire/proto/index.ts";
import { publishMembers } from "../map-node.ts";
import type { RawAnswer } from "../raw-client.ts";
import { startTestServer, type TestServer } from "../test-server.ts";

// The bytes in this file are written out from the Rust d-engine's protocol definition, to match
// what an independently generated client would send.
const WRITE = "/d_engine.client.RaftClientService/HandleClientWrite";
const READ = "/d_engine.client.RaftClientService/HandleClientRead";
const SCAN = "/d_engine.client.RaftClientService/HandleClientScan";

const putKV = hex("12 08 0a 06 0a 01 6b 12 01 76");
const readK = hex("12 01 6b");

let test: TestServer;
beforeEach(async () => {
  test = await startTestServer();
});
afterEach(async () => {
  await test[Symbol.asyncDispose]();
  expect(test.bugs).toEqual([]);
});

describe("HandleClientWrite", () => {
  it("responds to a put with error 0 and write_result", async () => {
    const answer = await test.raw.unary(WRITE, putKV);
    expect(answer.status).toBe("OK");
    // write_result { succeeded: true, revision(100): 1 }; error 0 is omitted as the default.
    expect(answer.body).toEqual(hex("12 05 08 01 a0 06 01"));
    expect(test.shared.data.get("k")).toEqual(Uint8Array.of(0x76));
  });

  it("accepts a request that has a client_id, unknown fields and a command split into two parts", async () => {
    // client_id 7; command { insert { key: "k" } }; field 200: 1; command { insert { value: "v" } }
    const request = hex("08 07 12 05 0a 03 0a 01 6b c0 0c 01 12 05 0a 03 12 01 76");
    expect(await errorOf(await test.raw.unary(WRITE, request))).toBe(0);
    expect(test.shared.data.get("k")).toEqual(Uint8Array.of(0x76));
  });

  it("succeeds for any delete and sets `existed` only if the key was present", async () => {
    const deleteK = hex("12 05 12 03 0a 01 6b");
    expect((await test.raw.unary(WRITE, deleteK)).body).toEqual(hex("12 02 08 01"));
    await test.raw.unary(WRITE, putKV);
    expect((await test.raw.unary(WRITE, deleteK)).body).toEqual(
      hex("12 08 08 01 a0 06 02 a8 06 01"),
    );
  });

  it.each([
    {
      name: "expecting no key when the key is absent",
      before: undefined,
      expected: "",
      swapped: true,
    },
    { name: "expecting no key when the value is empty", before: "", expected: "", swapped: false },
    {
      name: "expecting an empty value when the value is empty",
      before: "",
      expected: "12 00",
      swapped: true,
    },
    {
      name: "expecting an empty value when the key is absent",
      before: undefined,
      expected: "12 00",
      swapped: false,
    },
  ])("handles a compare-and-swap $name", async ({ before, expected, swapped }) => {
    if (before !== undefined) test.shared.data.set("k", hex(before));
    const cas = Buffer.concat([hex("0a 01 6b"), hex(expected), hex("1a 01 77")]);
    const command = Buffer.concat([Buffer.of(0x1a, cas.length), cas]);
    const answer = await test.raw.unary(
      WRITE,
      Buffer.concat([Buffer.of(0x12, command.length), command]),
    );
    const response = fromBinary(client.ClientResponseSchema, answer.body ?? hex(""));
    expect(response).toMatchObject({
      error: 0,
      successResult: { case: "writeResult", value: { succeeded: swapped } },
    });
  });

  it.each([
    { name: "a missing command", request: "" },
    { name: "an empty command", request: "12 00" },
    { name: "a command without an operation", request: "12 03 c0 0c 01" },
    { name: "a malformed command", request: "12 02 ff ff" },
    { name: "a length past the end of the message", request: "12 7f 0a" },
    { name: "an unterminated varint", request: "08 ff ff ff ff ff ff ff ff ff ff ff" },
  ])("rejects $name with INVALID_REQUEST and keeps serving", async ({ request }) => {
    expect(await errorOf(await test.raw.unary(WRITE, hex(request)))).toBe(
      wire.ErrorCode.INVALID_REQUEST,
    );
    expect(await errorOf(await test.raw.unary(WRITE, putKV))).toBe(0);
  });

  it("reports the leader in both the metadata and the trailer when called on a follower", async () => {
    test.shared.members = [
      ...test.shared.members,
      { id: nodeId(9), address: "10.0.0.9:9081", status: "active" },
    ];
    test.shared.leaderId = nodeId(9);
    const answer = await test.raw.unary(WRITE, putKV);
    expect(answer.status).toBe("OK");
    expect(answer.trailers).toMatchObject({
      "x-raft-leader": '{"leader_id":9,"address":"10.0.0.9:9081"}',
    });
    const response = fromBinary(client.ClientResponseSchema, answer.body ?? hex(""));
    expect(response).toMatchObject({
      error: 4001,
      metadata: { leaderId: "9", leaderAddress: "10.0.0.9:9081" },
    });
  });

  it("omits the leader hint when no leader is known", async () => {
    test.shared.leaderId = undefined;
    const answer = await test.raw.unary(WRITE, putKV);
    expect(answer.trailers).not.toHaveProperty("x-raft-leader");
    const { metadata } = fromBinary(client.ClientResponseSchema, answer.body ?? hex(""));
    expect(metadata?.leaderId).toBeUndefined();
    expect(metadata?.leaderAddress).toBeUndefined();
  });

  it("returns a retry delay when overloaded", async () => {
    test.node.refusal = new EngineError("RATE_LIMITED", "full", { retryAfterMs: 99.5 });
    const answer = await test.raw.unary(WRITE, putKV);
    const response = fromBinary(client.ClientResponseSchema, answer.body ?? hex(""));
    expect(response).toMatchObject({ error: 4004, metadata: { retryAfterMs: 100n } });
  });

  it.each([
    { name: "OUTCOME_UNKNOWN", error: new EngineError("OUTCOME_UNKNOWN", "deposed") },
    {
      name: "an unknown outcome with a code that implies rejection",
      error: new EngineError("CLOSED", "closing", { outcome: "unknown" }),
    },
  ])("maps $name to DEADLINE_EXCEEDED without an error number", async ({ error }) => {
    test.node.refusal = error;
    const answer = await test.raw.unary(WRITE, putKV);
    expect(answer.status).toBe("DEADLINE_EXCEEDED");
    expect(answer.trailers).not.toHaveProperty("x-d-engine-code");
  });
});

describe("HandleClientWrite with a kv command", () => {
  it("returns the encoded outcome in field 102 (detail)", async () => {
    test.node.outcome = { detail: { kind: "deleted", deleted: 3 } };
    const { body } = await test.raw.unary(WRITE, putKV);
    const response = fromBinary(client.ClientResponseSchema, body ?? hex(""));
    const { detail } = response.successResult.value as client.WriteResult;
    expect(Buffer.from(detail)).toEqual(hex("18 03"));
  });

  it.each([
    { code: "COMPACTED", number: "10007" },
    { code: "LEASE_NOT_FOUND", number: "10008" },
    { code: "LEASE_EXISTS", number: "10009" },
    { code: "SESSION_EXPIRED", number: "10010" },
  ] as const)("maps $code to FAILED_PRECONDITION and includes the error number", async (sent) => {
    test.node.refusal = new EngineError(sent.code, "no");
    expect(await test.raw.unary(WRITE, putKV)).toMatchObject({
      status: "FAILED_PRECONDITION",
      trailers: { "x-d-engine-code": sent.number },
    });
  });
});

describe("HandleClientRead", () => {
  it("responds with read_data and omits missing keys", async () => {
    await test.raw.unary(WRITE, putKV);
    const answer = await test.raw.unary(READ, Buffer.concat([hex("12 01 78"), readK]));
    expect(answer.body).toEqual(hex("1a 08 0a 06 0a 01 6b 12 01 76"));
  });

  it("sets read_data even when nothing was found", async () => {
    expect((await test.raw.unary(READ, readK)).body).toEqual(hex("1a 00"));
  });

  it.each([
    { policy: "absent", bytes: "", consistency: undefined },
    { policy: "0", bytes: "18 00", consistency: "lease" },
    { policy: "1", bytes: "18 01", consistency: "linearizable" },
    { policy: "2", bytes: "18 02", consistency: "eventual" },
  ])("maps consistency_policy $policy to $consistency", async ({ bytes, consistency }) => {
    await test.raw.unary(READ, Buffer.concat([readK, hex(bytes)]));
    expect(test.node.seen.at(-1)?.options.consistency).toBe(consistency);
  });

  it.each([
    { name: "an unknown policy", request: "12 01 6b 18 07" },
    { name: "a negative policy", request: "12 01 6b 18 ff ff ff ff ff ff ff ff ff 01" },
    { name: "malformed bytes", request: "12 05 6b" },
  ])("rejects $name with INVALID_REQUEST and keeps serving", async ({ request }) => {
    expect(await errorOf(await test.raw.unary(READ, hex(request)))).toBe(4003);
    expect(await errorOf(await test.raw.unary(READ, readK))).toBe(0);
  });

  it("rejects reads over the key count or response size limit, and states the limit", async () => {
    await test[Symbol.asyncDispose]();
    test = await startTestServer({ limits: { readKeysMax: 2, answerBytesMax: 100 } });
    const three = await test.raw.unary(READ, Buffer.concat([readK, readK, readK]));
    expect(messageOf(three)).toMatch(/3 keys .* at most 2/);
    test.shared.data.set("k", Buffer.alloc(101));
    expect(messageOf(await test.raw.unary(READ, readK))).toMatch(/larger than 100 bytes/);
  });
});

describe("HandleClientScan", () => {
  it("returns entries in key order with the store revision", async () => {
    for (const key of ["b", "a", "c"]) {
      await test.raw.unary(
        WRITE,
        hex(`12 08 0a 06 0a 01 ${key.charCodeAt(0).toString(16)} 12 01 76`),
      );
    }
    const { body } = await test.raw.unary(SCAN, hex(""));
    expect(body).toEqual(
      hex("0a 06 0a 01 61 12 01 76 0a 06 0a 01 62 12 01 76 0a 06 0a 01 63 12 01 76 10 03"),
    );
  });

  it("accepts consistency_policy as field 100", async () => {
    await test.raw.unary(SCAN, hex("12 01 6b a0 06 02"));
    expect(test.node.seen.at(-1)).toMatchObject({
      kind: "scan",
      options: { consistency: "eventual" },
    });
  });

  it.each([
    {
      error: new EngineError("NOT_LEADER", "no", {
        leader: { leaderId: nodeId(2), address: "h:1" },
      }),
      status: "FAILED_PRECONDITION",
      trailers: { "x-raft-leader": '{"leader_id":2,"address":"h:1"}', "x-d-engine-code": "4001" },
    },
    {
      error: new EngineError("CLUSTER_UNAVAILABLE", "no quorum"),
      status: "UNAVAILABLE",
      trailers: { "x-d-engine-code": "4005" },
    },
    {
      error: new EngineError("RATE_LIMITED", "full", { retryAfterMs: 5 }),
      status: "RESOURCE_EXHAUSTED",
      trailers: { "x-d-engine-code": "4004", "x-d-engine-retry-after-ms": "5" },
    },
  ])(
    "maps $error.code to $status, since the response has no error field",
    async ({ error, status, trailers }) => {
      test.node.refusal = error;
      const answer = await test.raw.unary(SCAN, hex(""));
      expect(answer).toMatchObject({ status, details: error.message, trailers });
    },
  );

  it("rejects malformed bytes with INVALID_ARGUMENT", async () => {
    expect((await test.raw.unary(SCAN, hex("12 05 6b"))).status).toBe("INVALID_ARGUMENT");
  });
});

describe("WatchMembership", () => {
  const WATCH_MEMBERSHIP = "/d_engine.client.RaftClientService/WatchMembership";

  it("sends headers and the current membership immediately, then every change", async () => {
    const stream = test.raw.stream(WATCH_MEMBERSHIP, hex(""));
    await stream.headers;
    expect(await stream.next()).toEqual(hex("0a 01 01 18 01"));
    const [first] = test.shared.members;
    const second = { id: nodeId(2), address: "h:2", status: "promotable" } as const;
    publishMembers(test.shared, first === undefined ? [] : [first, second]);
    publishMembers(test.shared, first === undefined ? [] : [first]);
    expect(await stream.next()).toEqual(hex("0a 01 01 12 01 02 18 02"));
    expect(await stream.next()).toEqual(hex("0a 01 01 18 03"));
    await test.server.close();
    expect(await stream.next()).toBe("UNAVAILABLE");
    expect(test.shared.listeners.size).toBe(0);
  });
});

function hex(text: string): Buffer {
  return Buffer.from(text.replaceAll(" ", ""), "hex");
}

function errorOf(answer: RawAnswer): number {
  expect(answer.status).toBe("OK");
  return fromBinary(client.ClientResponseSchema, answer.body ?? hex("")).error;
}

function messageOf(answer: RawAnswer): string | undefined {
  return fromBinary(client.ClientResponseSchema, answer.body ?? hex("")).metadata?.debugMessage;
}
