import { describe, expect, it } from "vitest";
import type { Entry, MembershipChange } from "../../raft/entry.ts";
import { decodeAppendEntriesRequest } from "./append-entries-request.ts";
import { CodecError, UnknownChangeError } from "./codec-error.ts";
import { decodeEntry } from "./entry-decoder.ts";
import { encodeEntry } from "./entry-encoder.ts";
import { Slab } from "./slab.ts";

const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex.replaceAll(" ", ""), "hex"));
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

function configEntry(change: MembershipChange): Entry {
  return { index: 1, term: 1, payload: { kind: "config", change } } as Entry;
}

function addNode(nodeId: number, address = "", status = "promotable"): Entry {
  return configEntry({ kind: "addNode", nodeId, address, status } as MembershipChange);
}

describe("encodeEntry", () => {
  it.each([
    { name: "index 2^53", entry: { index: 2 ** 53, term: 1 }, field: "Entry.index" },
    { name: "term -1", entry: { index: 1, term: -1 }, field: "Entry.term" },
    { name: "term 0.5", entry: { index: 1, term: 0.5 }, field: "Entry.term" },
    { name: "term NaN", entry: { index: 1, term: Number.NaN }, field: "Entry.term" },
  ])("rejects $name and names the field", ({ entry, field }) => {
    const whole = { ...entry, payload: { kind: "noop" } } as Entry;
    expect(() => encodeEntry(whole)).toThrow(
      expect.objectContaining({ name: "CodecError", field }),
    );
  });

  it.each([
    { name: "node id 0", entry: addNode(0) },
    { name: "node id 2^32", entry: addNode(2 ** 32) },
    { name: "node id 1.5", entry: addNode(1.5) },
    { name: "a lone surrogate", entry: addNode(1, "\ud800") },
    { name: "an unknown status", entry: addNode(1, "", "observer") },
  ])("rejects a membership change with $name", ({ entry }) => {
    expect(() => encodeEntry(entry)).toThrow(CodecError);
  });

  it("encodes the exit from a joint configuration as an empty change", () => {
    const leave = configEntry({ kind: "leaveJoint" });
    expect(hexOf(encodeEntry(leave))).toBe("0801" + "1001" + "1a02" + "1a00");
  });
});

describe("decodeEntry", () => {
  it.each([
    {
      name: "an index above 2^53 - 1",
      hex: "08 8080808080808010 1a02 0a00",
      at: "Entry.index at byte",
    },
    { name: "a term of 2^64 - 1", hex: "10 ffffffffffffffffff01", at: "Entry.term at byte" },
    { name: "an 11-byte varint", hex: "08 8080808080808080808001", at: "Entry.index at byte" },
    { name: "a truncated varint", hex: "0880", at: "truncated varint" },
    {
      name: "a payload longer than the input",
      hex: "1a05 0a00",
      at: "expected 5 bytes, only 2 left",
    },
    {
      name: "a command longer than its payload",
      hex: "1a03 1202 61 6262",
      at: "expected 2 bytes",
    },
    { name: "field number 0", hex: "0001", at: "field number 0" },
    { name: "wire type 6", hex: "0e", at: "wire type 6" },
    { name: "a known field with the wrong wire type", hex: "0d 00000000", at: "wire type 5" },
    { name: "an end-group tag without a start", hex: "7c", at: "end of group 15" },
    {
      name: "a group closed with a different field number",
      hex: "7b 84 01",
      at: "group 15 closed by the end tag of group 16",
    },
    { name: "a tag wider than 32 bits", hex: "f8ffffff1f 00", at: "tag exceeds 32 bits" },
    { name: "a six-byte tag", hex: "888080808000 01", at: "tag exceeds 32 bits" },
    { name: "a missing payload", hex: "08011001", at: "no payload" },
    { name: "an empty payload", hex: "1a00", at: "no payload" },
    { name: "an address that is not UTF-8", hex: "1a091a07 0a05 0801 1201 ff", at: "not UTF-8" },
    { name: "node id 0", hex: "1a041a02 1200", at: "node id 0" },
    { name: "node id 0 in a list", hex: "1a061a04 2a02 0800", at: "node id 0" },
  ])("rejects $name", ({ hex, at }) => {
    expect(() => decodeEntry(bytesOf(hex))).toThrow(CodecError);
    expect(() => decodeEntry(bytesOf(hex))).toThrow(at);
  });

  it("accepts zero-padded varints in tags, lengths and values", () => {
    const entry = decodeEntry(bytesOf("8880808000 85808080808080808000 9a00 8400 8a00 8000"));
    expect(entry).toEqual({ index: 5, term: 0, payload: { kind: "noop" } });
  });

  it("accepts the maximum index and term", () => {
    const max = Number.MAX_SAFE_INTEGER;
    const entry = { index: max, term: max, payload: { kind: "noop" } } as Entry;
    expect(decodeEntry(encodeEntry(entry))).toEqual(entry);
  });

  it("returns the command as a view into the input, or as a copy if given a slab", () => {
    const payload = { kind: "command", command: Uint8Array.of(1, 2, 3) };
    const bytes = encodeEntry({ index: 1, term: 1, payload } as Entry);
    const view = decodeEntry(bytes).payload;
    const copy = decodeEntry(bytes, new Slab()).payload;
    bytes.fill(9);
    expect(view).toEqual({ kind: "command", command: Uint8Array.of(9, 9, 9) });
    expect(copy).toEqual(payload);
  });
});

describe("a membership change with unknown fields", () => {
  it.each([
    {
      name: "throws for an unknown kind of change",
      hex: "1a051a03 3201 00",
      field: "MembershipChange",
    },
    {
      name: "throws for a change that has only an unknown field",
      hex: "1a041a02 7801",
      field: "MembershipChange",
    },
    {
      name: "throws for an unknown field next to a known change",
      hex: "1a081a06 1202 0801 7801",
      field: "Memb",
    },
    {
      name: "throws for an unknown field inside a known change",
      hex: "1a081a06 1204 0801 7801",
      field: "RemoveNode",
    },
    {
      name: "throws for an unknown status",
      hex: "1a081a06 1a04 0801 1004",
      field: "PromoteLearner",
    },
    { name: "throws for an unknown group", hex: "1a041a02 7b7c", field: "MembershipChange" },
  ])("$name", ({ hex, field }) => {
    expect(() => decodeEntry(bytesOf(hex))).toThrow(UnknownChangeError);
    expect(() => decodeEntry(bytesOf(hex))).toThrow(field);
  });

  it("throws an error other than CodecError, so that it is not dropped as a malformed message", () => {
    expect(new UnknownChangeError("MembershipChange", 6)).not.toBeInstanceOf(CodecError);
  });

  it.each([
    {
      name: "by another kind of change",
      hex: "1a0b1a09 0a03 c80101 1202 0801",
    },
    { name: "by a command", hex: "1a081a02 7801 1202 6161" },
  ])("is ignored if it is replaced $name in the same entry", ({ hex }) => {
    expect(() => decodeEntry(bytesOf(hex))).not.toThrow();
  });

  it("throws CodecError if the rest of the message is malformed too", () => {
    const unknown = "1a051a03 320100";
    const request = `1001 2a07 ${unknown}`;
    expect(() => decodeAppendEntriesRequest(bytesOf(request))).toThrow(UnknownChangeError);
    expect(() => decodeAppendEntriesRequest(bytesOf(`${request} 3080`))).toThrow(CodecError);
  });

  it.each(["1a021a00", "1a041a001a00", "1a021a00 1a021a00"])(
    "decodes as the exit from a joint configuration if the change is empty: %s",
    (hex) => {
      const { payload } = decodeEntry(bytesOf(hex));
      expect(payload).toEqual({ kind: "config", change: { kind: "leaveJoint" } });
    },
  );
});
