import { describe, expect, it } from "vitest";
import type { LogIndex, NodeId, Term } from "../../../../base/ids.ts";
import type { InstallSnapshot } from "../../../../raft/message.ts";
import { isWellFormed } from "./chunk-window.ts";

const chunk = (sequence: number, bytes: number) => ({
  sequence,
  crc32: 0,
  data: new Uint8Array(bytes),
});

/** A 250-byte snapshot in 100-byte chunks. */
const whole: InstallSnapshot = {
  kind: "installSnapshot",
  term: 1 as Term,
  leaderId: 1 as NodeId,
  label: {
    lastIncluded: { term: 1 as Term, index: 5 as LogIndex },
    checksum: new Uint8Array(32),
    bytes: 250,
  },
  totalChunks: 3,
  chunkBytes: 100,
  chunks: [chunk(1, 100), chunk(2, 50)],
};

describe("isWellFormed", () => {
  it("accepts chunk windows and empty probes", () => {
    expect(isWellFormed(whole)).toBe(true);
    expect(isWellFormed({ ...whole, chunks: [] })).toBe(true);
  });

  it.each<{ name: string; change: Partial<InstallSnapshot> }>([
    { name: "a wrong chunk count", change: { totalChunks: 4 } },
    { name: "a chunk size of zero", change: { chunkBytes: 0 } },
    { name: "a fractional chunk size", change: { chunkBytes: 100.5 } },
    { name: "a short chunk in the middle", change: { chunks: [chunk(1, 99), chunk(2, 50)] } },
    { name: "an oversized last chunk", change: { chunks: [chunk(2, 51)] } },
    { name: "a sequence number past the end", change: { chunks: [chunk(3, 100)] } },
    { name: "a negative sequence number", change: { chunks: [chunk(-1, 100)] } },
    { name: "a gap", change: { chunks: [chunk(0, 100), chunk(2, 50)] } },
    { name: "an empty file", change: { label: { ...whole.label, bytes: 0 }, totalChunks: 0 } },
    {
      name: "a short checksum",
      change: { label: { ...whole.label, checksum: new Uint8Array(4) } },
    },
  ])("rejects $name", ({ change }) => {
    expect(isWellFormed({ ...whole, ...change })).toBe(false);
  });
});
