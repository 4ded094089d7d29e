import { expect, it } from "vitest";
import type { AppendEntries } from "../../../raft/message.ts";
import { encodeAppendEntriesRequest } from "../../../wire/codec/append-entries-request.ts";
import { AppendEncoder } from "./append-encoder.ts";

function request({ term = 2, after = 5, count = 2, leaderCommit = 4, round = 3 } = {}) {
  const entries = Array.from({ length: count }, (_, at) => ({
    index: after + 1 + at,
    term,
    payload: { kind: "command", command: Uint8Array.of(after + at) },
  }));
  const prev = { term: 1, index: after };
  const fields = { kind: "appendEntries", term, leaderId: 1, prev, entries, leaderCommit, round };
  return fields as unknown as AppendEntries;
}

it("encodes a request only once when two followers are sent the same request", () => {
  const encoder = new AppendEncoder();
  expect(encoder.encode(request())).toBe(encoder.encode(request()));
});

it.each([{ term: 3 }, { after: 6 }, { count: 1 }, { leaderCommit: 5 }, { round: 4 }])(
  "re-encodes a request that differs by %o without modifying the earlier bytes",
  (change) => {
    const encoder = new AppendEncoder();
    const first = encoder.encode(request());
    expect(encoder.encode(request(change))).toEqual(encodeAppendEntriesRequest(request(change)));
    expect(first).toEqual(encodeAppendEntriesRequest(request()));
  },
);
