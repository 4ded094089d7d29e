import { describe, expect, it } from "vitest";
import { CodecError } from "./codec-error.ts";
import { encodePut } from "./put-command.ts";
import { Slab } from "./slab.ts";
import { decodeWriteCommand } from "./write-command-decoder.ts";
import { appendStamp, encodeKvWrite, stampOf, withSession } from "./write-marks.ts";

const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex.replaceAll(" ", ""), "hex"));
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

const slab = new Slab();
const key = Uint8Array.of(0x6b);
const mark = { id: 1, sequence: 2, acknowledged: 1 };

describe("the codec for metadata that follows a write's operation", () => {
  it.each([
    {
      name: "encodes a kv command",
      bytes: encodeKvWrite(slab, { kind: "leaseRevoke", id: 5 }),
      hex: "aa0604 32020805",
    },
    {
      name: "encodes a kv command in a session",
      bytes: encodeKvWrite(slab, { kind: "time" }, mark),
      hex: "aa0602 4a00 b20606 080110021801",
    },
    {
      name: "encodes a put in a session",
      bytes: withSession(slab, encodePut(slab, key, key), mark),
      hex: "0a06 0a016b12016b b20606 080110021801",
    },
    {
      name: "encodes a timestamp",
      bytes: appendStamp(slab, encodePut(slab, key, key), 2 ** 53 - 2),
      hex: "0a06 0a016b12016b a106 feffffffffff1f00",
    },
  ])("$name", ({ bytes, hex }) => {
    expect(hexOf(bytes)).toBe(hex.replaceAll(" ", ""));
  });

  it.each([-1, 0.5, Number.NaN, 2 ** 53])("rejects a timestamp of %d", (stampMs) => {
    expect(() => appendStamp(slab, key, stampMs)).toThrow(/stamp_ms/);
  });

  it("rejects a timestamp that is truncated or above 2^53 - 1", () => {
    expect(() => decodeWriteCommand(bytesOf("a106 0000000000002000"))).toThrow(CodecError);
    expect(() => decodeWriteCommand(bytesOf("a106 00000000000000"))).toThrow(CodecError);
  });

  it("reports error offsets in a kv command relative to the start of the write", () => {
    expect(() => decodeWriteCommand(bytesOf("aa0603 320108"))).toThrow(/LeaseRevoke.* at byte 6/);
  });
});

describe("stampOf", () => {
  const stamp = bytesOf("a106 0100000000000000");

  it("reads the timestamp after any operation, including a timestamp of 0", () => {
    for (const stampMs of [0, 1, 2 ** 32, 2 ** 53 - 1]) {
      expect(stampOf(appendStamp(slab, encodePut(slab, key, key), stampMs))).toBe(stampMs);
      expect(stampOf(appendStamp(slab, new Uint8Array(0), stampMs))).toBe(stampMs);
      const command = encodeKvWrite(slab, { kind: "time" }, mark);
      expect(stampOf(appendStamp(slab, command, stampMs))).toBe(stampMs);
    }
  });

  it("does not mistake the end of a value for a timestamp", () => {
    expect(stampOf(encodePut(slab, key, stamp))).toBeUndefined();
    const put = { kind: "put", key, value: stamp, lease: 0, ttlMs: 0 } as const;
    expect(stampOf(encodeKvWrite(slab, put))).toBeUndefined();
    const stamped = appendStamp(slab, encodePut(slab, key, stamp), 7);
    expect(stampOf(stamped)).toBe(7);
  });

  it.each([
    { name: "empty input", hex: "" },
    { name: "a command whose timestamp is not the last field", hex: "a106 0100000000000000 0a00" },
    { name: "a command whose timestamp is too large", hex: "a106 0000000000002000" },
    { name: "a malformed command", hex: "0aff a106 0100000000000000" },
  ])("returns undefined for $name", ({ hex }) => {
    expect(stampOf(bytesOf(hex))).toBeUndefined();
  });
});
