import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { nodeId } from "../../../base/ids.ts";
import {
  CODE_TRAILER,
  LEADER_TRAILER,
  RETRY_AFTER_TRAILER,
} from "../../../client/protocol/wire-errors.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import { endOf } from "./call-end.ts";

describe("endOf", () => {
  it("adds the OUTCOME_UNKNOWN code trailer only for services that are not part of the upstream API", () => {
    const error = new EngineError("OUTCOME_UNKNOWN", "lost");
    expect(endOf(error).trailers).toEqual({});
    expect(endOf(error, true).trailers).toEqual({ [CODE_TRAILER]: "10000" });
  });

  it("includes the leader hint and the retry delay in the trailers", () => {
    const leader = { leaderId: nodeId(2), address: "b:1" };
    const { trailers } = endOf(new EngineError("NOT_LEADER", "m", { leader, retryAfterMs: 0.5 }));
    expect(trailers).toEqual({
      [LEADER_TRAILER]: '{"leader_id":2,"address":"b:1"}',
      [CODE_TRAILER]: "4001",
      [RETRY_AFTER_TRAILER]: "1",
    });
  });

  it("hides the details of an internal error", () => {
    const details = "internal error; see the node's log";
    const end = { code: CALL_STATUS.INTERNAL, details, trailers: {} };
    expect(endOf(new TypeError("secret"))).toEqual(end);
  });
});

it("truncates the middle of a long error message", () => {
  const { details } = endOf(new EngineError("INVALID_REQUEST", `"${"x".repeat(9_000)}" is wrong`));
  expect(details).toMatch(/^"x{399}\.\.\.x{390}" is wrong$/);
});
