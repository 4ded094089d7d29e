import { describe, expect, it } from "vitest";
import type { NodeId } from "../../base/ids.ts";
import type { AppendEntries, AppendEntriesResponse } from "../../raft/message.ts";
import {
  decodeAppendEntriesRequest,
  encodeAppendEntriesRequest,
} from "./append-entries-request.ts";
import {
  decodeAppendEntriesResponse,
  encodeAppendEntriesResponse,
} from "./append-entries-response.ts";
import { CodecError, UnknownChangeError } from "./codec-error.ts";

const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex.replaceAll(" ", ""), "hex"));

const heartbeat = {
  kind: "appendEntries",
  term: 3,
  leaderId: 1,
  prev: { term: 2, index: 5 },
  entries: [],
  leaderCommit: 5,
  round: 9,
} as unknown as AppendEntries;

const accepted = {
  kind: "appendEntriesResponse",
  term: 3,
  round: 9,
  minElectionTimeoutMs: 1000,
  result: { kind: "success", lastMatch: { term: 2, index: 5 } },
} as unknown as AppendEntriesResponse;

describe("AppendEntriesRequest", () => {
  it.each([
    { field: "term", request: { ...heartbeat, term: 2 ** 53 } },
    { field: "leader_id", request: { ...heartbeat, leaderId: 0 } },
    { field: "prev_log_index", request: { ...heartbeat, prev: { term: 0, index: -1 } } },
    { field: "prev_log_term", request: { ...heartbeat, prev: { term: 2 ** 60, index: 0 } } },
    { field: "leader_commit_index", request: { ...heartbeat, leaderCommit: Number.NaN } },
    { field: "round", request: { ...heartbeat, round: 1.5 } },
  ])("rejects an out-of-range $field when encoding", ({ field, request }) => {
    const encode = () => encodeAppendEntriesRequest(request as unknown as AppendEntries);
    expect(encode).toThrow(CodecError);
    expect(encode).toThrow(`AppendEntriesRequest.${field}: `);
  });

  it.each([
    { name: "leader id 0", hex: "0803" },
    { name: "a term above 2^53 - 1", hex: "1001 08 8080808080808010" },
    { name: "a round above 2^53 - 1", hex: "1001 a006 8080808080808010" },
    { name: "an entry without a payload", hex: "1001 2a02 0801" },
    { name: "an entry that overruns into the next field", hex: "1001 2a02 0880 3001" },
  ])("rejects $name when decoding", ({ hex }) => {
    expect(() => decodeAppendEntriesRequest(bytesOf(hex))).toThrow(CodecError);
  });

  it.each([
    { name: "no payload", hex: "2a00" },
    { name: "a change of node 0", hex: "2a06 1a04 1a02 1200" },
  ])("is malformed if an unknown change comes with an entry that has $name", ({ hex }) => {
    const decode = (entries: string) => () =>
      decodeAppendEntriesRequest(bytesOf(`1001 ${entries}`));
    const unknownStatus = "2a0a 1a08 1a06 1a04 1004 0801";
    expect(decode(unknownStatus)).toThrow(UnknownChangeError);
    expect(decode(`${unknownStatus} ${hex}`)).toThrow(CodecError);
    expect(decode(`${hex} ${unknownStatus}`)).toThrow(CodecError);
  });

  it("truncates a leader id to 32 bits, as protobuf specifies", () => {
    expect(decodeAppendEntriesRequest(bytesOf("10 8180808010")).leaderId).toBe(1);
  });
});

describe("AppendEntriesResponse", () => {
  it("distinguishes a missing round from round 0", () => {
    for (const round of [undefined, 0]) {
      const bytes = encodeAppendEntriesResponse(2 as NodeId, { ...accepted, round });
      expect(decodeAppendEntriesResponse(bytes).response.round).toBe(round);
    }
  });

  it("round-trips a response with every field at its maximum", () => {
    const max = Number.MAX_SAFE_INTEGER;
    const response = {
      ...accepted,
      term: max,
      round: max,
      minElectionTimeoutMs: max,
      result: { kind: "success", lastMatch: { term: max, index: max } },
    } as unknown as AppendEntriesResponse;
    const bytes = encodeAppendEntriesResponse(0xffff_ffff as NodeId, response);
    expect(decodeAppendEntriesResponse(bytes)).toEqual({ nodeId: 0xffff_ffff, response });
  });

  it("decodes an omitted match position as term 0, index 0", () => {
    const { response } = decodeAppendEntriesResponse(bytesOf("0802 1a00"));
    expect(response.result).toEqual({ kind: "success", lastMatch: { term: 0, index: 0 } });
  });

  it.each([
    { name: "merges", hex: "1a04 0a020803 1a04 0a021005", lastMatch: { term: 3, index: 5 } },
    {
      name: "resets",
      hex: "1a04 0a020803 2803 1a04 0a021005",
      lastMatch: { term: 0, index: 5 },
    },
  ])("$name the match position when the success result occurs twice", ({ hex, lastMatch }) => {
    const { response } = decodeAppendEntriesResponse(bytesOf(`0802 ${hex}`));
    expect(response.result).toEqual({ kind: "success", lastMatch });
  });

  it("discards an earlier conflict result when a different kind of result follows it", () => {
    const { response } = decodeAppendEntriesResponse(bytesOf("0802 2204 08011002 2803 2202 1007"));
    expect(response.result).toEqual({ kind: "conflict", term: undefined, index: 7 });
  });

  it.each([
    { name: "node id 0", hex: "1003 2803" },
    { name: "a missing result", hex: "0802 1003" },
    { name: "a conflict without an index", hex: "0802 2202 0801" },
    { name: "a match index above 2^53 - 1", hex: "0802 1a0b 0a09 10 8080808080808010" },
    { name: "a higher term above 2^53 - 1", hex: "0802 28 8080808080808010" },
  ])("rejects $name when decoding", ({ hex }) => {
    expect(() => decodeAppendEntriesResponse(bytesOf(hex))).toThrow(CodecError);
  });

  it.each([
    { field: "node_id", nodeId: 0, response: accepted },
    { field: "round", nodeId: 1, response: { ...accepted, round: -1 } },
    {
      field: "min_election_timeout_ms",
      nodeId: 1,
      response: { ...accepted, minElectionTimeoutMs: 0.1 },
    },
  ])("rejects an out-of-range $field when encoding", ({ field, nodeId, response }) => {
    const encode = () => encodeAppendEntriesResponse(nodeId as NodeId, response);
    expect(encode).toThrow(CodecError);
    expect(encode).toThrow(`AppendEntriesResponse.${field}: `);
  });
});

it("decoding fails early on a flood of fields or empty entries", () => {
  const flood = (unit: string) => () =>
    decodeAppendEntriesRequest(bytesOf(`1001${unit.repeat(5_000)}`));
  expect(flood("0801")).toThrow("more than 1024 fields");
  expect(flood("2a00")).toThrow("Entry at byte 4: no payload");
});
