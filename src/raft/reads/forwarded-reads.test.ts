import { describe, expect, it } from "vitest";
import { id } from "../../../test/raft/support/messages.ts";
import type { RequestId } from "../../base/ids.ts";
import { ForwardedReads } from "./forwarded-reads.ts";

const read = (requestId: number, leaderId = 2, sentMs = 0) => ({
  requestId: requestId as RequestId,
  leaderId: id(leaderId),
  sentMs,
});

describe("ForwardedReads", () => {
  it("never reuses an id, even for the same request", () => {
    const reads = new ForwardedReads(7);
    const first = reads.add(read(1));
    reads.take(first, id(2));
    const second = reads.add(read(1));
    expect(second).not.toEqual(first);
    expect(new ForwardedReads(8).add(read(1))).not.toEqual(first);
  });

  it("returns each forwarded read only once", () => {
    const reads = new ForwardedReads(7);
    const asked = reads.add(read(1));
    expect(reads.take(asked, id(2))).toEqual(read(1));
    expect(reads.take(asked, id(2))).toBeUndefined();
    expect(reads.size).toBe(0);
  });

  it.each([
    { name: "a response from a different node", nonce: 7, from: 3 },
    { name: "a response meant for an earlier run of this node", nonce: 6, from: 2 },
  ])("ignores $name and keeps waiting", ({ nonce, from }) => {
    const reads = new ForwardedReads(7);
    const { sequence } = reads.add(read(1));
    expect(reads.take({ nonce, sequence }, id(from))).toBeUndefined();
    expect(reads.size).toBe(1);
  });

  it("removes reads sent before a given time", () => {
    const reads = new ForwardedReads(7);
    for (const sentMs of [10, 20, 30]) reads.add(read(sentMs, 2, sentMs));
    expect(reads.takeOlder(20)).toEqual([read(10, 2, 10)]);
    expect(reads.takeOlder(21)).toEqual([read(20, 2, 20)]);
    expect(reads.size).toBe(1);
  });

  it("removes reads that were sent to a node other than the current leader", () => {
    const reads = new ForwardedReads(7);
    reads.add(read(1, 2));
    reads.add(read(2, 3));
    expect(reads.takeOthers(id(3))).toEqual([read(1, 2)]);
    expect(reads.takeOthers(undefined)).toEqual([read(2, 3)]);
  });
});
