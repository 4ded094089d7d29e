import { Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { describe, expect, it } from "vitest";
import { failureOfStatus } from "../../src/client/protocol/call-failure.ts";
import { endOfHeaders } from "../../src/wire/rpc/client/call-result.ts";
import { HeaderList } from "../../src/wire/rpc/http2/header-list.ts";

function failed(code: status, details: string): ServiceError {
  return Object.assign(new Error(details), { code, details, metadata: new Metadata() });
}

describe("failureOfStatus", () => {
  it.each([
    {
      name: "a request that is too large for the node",
      details: "Received message larger than max (5000 vs 4096)",
      kind: "refused",
    },
    {
      name: "a request that is too large for a Rust node",
      details: "Error, decoded message length too large: found 5000 bytes, the limit is: 4096",
      kind: "refused",
    },
    {
      name: "a response that is too large for the client",
      details: "Received message larger than max (9000 vs 4096)",
      kind: "lost",
    },
    {
      name: "a connection reset for excessive load",
      details: "Bandwidth exhausted or memory limit exceeded",
      kind: "lost",
    },
    {
      name: "a response that is too large for a Rust node to send",
      details:
        "Error, encoded message length too large: found 5000 bytes, the limit is: 4096 bytes",
      kind: "lost",
    },
  ])("classifies $name when the status carries no engine error code", ({ details, kind }) => {
    const code = details.startsWith("Error, ") ? status.OUT_OF_RANGE : status.RESOURCE_EXHAUSTED;
    const failure = failureOfStatus("n:1", failed(code, details), 5_000);
    expect(failure.kind).toBe(kind);
    if (kind === "refused") {
      expect(failure).toMatchObject({
        code: "INVALID_REQUEST",
        message: expect.stringContaining("raise requestBytesMax"),
      });
    }
  });

  it.each([
    { http: 413, failure: { kind: "refused", code: "INVALID_REQUEST" }, cause: "too large" },
    { http: 429, failure: { kind: "refused", code: "RATE_LIMITED" }, cause: "rate limiting" },
    { http: 502, failure: { kind: "lost" }, cause: "could not reach the node" },
    { http: 503, failure: { kind: "lost" }, cause: "no node available" },
    { http: 504, failure: { kind: "lost" }, cause: "timed out waiting for the node" },
  ])("maps HTTP $http from a proxy to $failure.kind", ({ http, failure, cause }) => {
    const end = endOfHeaders(new HeaderList([{ name: ":status", value: String(http) }], false));
    expect(failureOfStatus("n:1", end, 5_000)).toMatchObject({
      ...failure,
      message: expect.stringMatching(`${http}: .*${cause}`),
    });
    // Earlier messages of a stream may have reached the node.
    expect(failureOfStatus("n:1", end).kind).toBe("lost");
  });

  it("explains an empty UNIMPLEMENTED status from a Rust server", () => {
    expect(failureOfStatus("n:1", failed(status.UNIMPLEMENTED, "")).message).toBe(
      "n:1: UNIMPLEMENTED: the server does not implement this method; Rust servers support " +
        "only the upstream d-engine API",
    );
    expect(failureOfStatus("n:1", failed(status.UNAVAILABLE, "")).message).toBe(
      "n:1: UNAVAILABLE: ",
    );
  });
});
