import { describe, expect, it } from "vitest";
import { ENGINE_ERRORS, type EngineErrorCode } from "../../base/errors.ts";
import { nodeId } from "../../base/ids.ts";
import { error as wire } from "../../wire/proto/index.ts";
import {
  engineCodeOfNumber,
  formatLeaderTrailer,
  leaderOfMetadata,
  parseLeaderTrailer,
  WIRE_ERRORS,
} from "./wire-errors.ts";

describe("WIRE_ERRORS", () => {
  it.each(Object.entries(WIRE_ERRORS))(
    "sends %s only as an error number that the upstream d-engine API defines",
    (_, form) => {
      if (form.number === undefined) return;
      expect(form.number).toBeGreaterThan(0);
      expect(form.number).toBeLessThan(10_000);
      expect(Object.values(wire.ErrorCode)).toContain(form.number);
    },
  );

  it.each(Object.keys(ENGINE_ERRORS) as EngineErrorCode[])(
    "never maps %s to a code that claims more certainty about a write's outcome",
    (code) => {
      const { number } = WIRE_ERRORS[code];
      const read = number === undefined ? undefined : engineCodeOfNumber(number);
      if (read === undefined || ENGINE_ERRORS[code].outcome === "rejected") return;
      expect(ENGINE_ERRORS[read].outcome).toBe("unknown");
    },
  );

  it("round-trips every error number, but maps shutdown errors to CLUSTER_UNAVAILABLE", () => {
    for (const [code, { number }] of Object.entries(WIRE_ERRORS)) {
      if (number === undefined || code === "DATA_DIR_LOCKED") continue;
      const isStopping = code === "CLOSED" || code === "DATA_DIR_LOST";
      expect(engineCodeOfNumber(number)).toBe(isStopping ? "CLUSTER_UNAVAILABLE" : code);
    }
  });

  it.each([0, 4002, 8888, 9999, 10_001, Number.NaN])(
    "returns undefined for unknown error number %s",
    (number) => {
      expect(engineCodeOfNumber(number)).toBeUndefined();
    },
  );
});

describe("the leader trailer", () => {
  it("round-trips in the format that existing clients read", () => {
    const leader = { leaderId: nodeId(7), address: "127.0.0.1:9081" };
    expect(formatLeaderTrailer(leader)).toBe('{"leader_id":7,"address":"127.0.0.1:9081"}');
    expect(parseLeaderTrailer(formatLeaderTrailer(leader))).toEqual(leader);
  });

  it.each([
    "",
    "null",
    "7",
    "[]",
    "{}",
    '{"leader_id":0,"address":"h:1"}',
    '{"leader_id":"1","address":"h:1"}',
    '{"leader_id":1}',
    "{leader_id:1",
  ])("ignores %s", (text) => {
    expect(parseLeaderTrailer(text)).toBeUndefined();
  });
});

describe("leaderOfMetadata", () => {
  it.each([
    {
      name: "id and address",
      metadata: { leaderId: "3", leaderAddress: "h:1" },
      leader: { leaderId: 3, address: "h:1" },
    },
    {
      name: "an id without an address",
      metadata: { leaderId: "3" },
      leader: { leaderId: 3, address: "" },
    },
    { name: "nothing", metadata: {}, leader: undefined },
    {
      name: "an invalid id",
      metadata: { leaderId: "x", leaderAddress: "h:1" },
      leader: undefined,
    },
    { name: "id 0", metadata: { leaderId: "0", leaderAddress: "h:1" }, leader: undefined },
  ])("reads $name", ({ metadata, leader }) => {
    expect(leaderOfMetadata(metadata as wire.ErrorMetadata)).toEqual(leader);
  });
});
