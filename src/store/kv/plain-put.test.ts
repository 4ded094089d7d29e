import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { bytes, cas, del, put } from "../../../test/kv/commands.ts";
import { repeats } from "../../../tools/checks/thorough.ts";
import type { PutCommand } from "../../wire/codec/put-command.ts";
import { decodeWriteCommand } from "../../wire/codec/write-command-decoder.ts";
import { PlainPut } from "./plain-put.ts";

/** Reads a command with `PlainPut` and returns it in the decoder's format. */
function read(command: Uint8Array): PutCommand | undefined {
  const plain = new PlainPut();
  if (!plain.read(command)) return undefined;
  const value = command.subarray(plain.valueFrom, plain.valueTo);
  return { kind: "put", key: bytes(plain.key(command)), value, ttlMs: 0, lease: 0 };
}

/** Puts of every varint length class, either intact or with a byte changed, dropped or added. */
const lengths = fc.constantFrom(0, 1, 2, 9, 127, 128, 300, 16_383, 16_384);
const puts = fc
  .tuple(lengths, lengths)
  .map(([key, value]) => put("k".repeat(key), "v".repeat(value)));
const damaged = fc
  .tuple(puts, fc.nat(12), fc.nat(255), fc.constantFrom("none", "set", "cut", "add"))
  .map(([command, at, byte, damage]) => {
    const changed = Uint8Array.from(command);
    if (damage === "set") changed[at % Math.max(1, changed.length)] = byte;
    if (damage === "cut") return changed.subarray(0, Math.max(0, changed.length - at));
    if (damage === "add") return Uint8Array.of(...changed, byte);
    return changed;
  });

describe("PlainPut", () => {
  it.each([
    { name: "a short key and value", command: put("k", "v") },
    { name: "an empty value", command: put("k", "") },
    { name: "two-byte lengths", command: put("k".repeat(200), "v".repeat(300)) },
    { name: "a three-byte length", command: put("k", "v".repeat(2 ** 20)) },
  ])("reads a put with $name the same way as the general decoder", ({ command }) => {
    expect(read(command)).toEqual(decodeWriteCommand(command));
  });

  it.each([
    { name: "a put with a TTL", command: put("k", "v", 1) },
    { name: "a delete", command: del("k") },
    { name: "a swap", command: cas("k", "v", "w") },
    { name: "empty input", command: bytes("") },
    { name: "a put without a key", command: bytes("\x0a\x00") },
    { name: "a value before the key", command: bytes("\x0a\x06\x12\x01v\x0a\x01k") },
    { name: "two inserts", command: Uint8Array.of(...put("k", "v"), ...put("k", "v")) },
    { name: "a key that runs past the end", command: bytes("\x0a\x03\x0a\x02k") },
    { name: "trailing bytes after the value", command: bytes("\x0a\x07\x0a\x01k\x12\x01vv") },
    { name: "an unterminated length", command: bytes("\x0a\xff\xff\xff\xff\xff\xff") },
  ])("falls back to the general decoder for $name", ({ command }) => {
    expect(read(command)).toBeUndefined();
  });

  it("never disagrees with the general decoder on any input", async () => {
    let plain = 0;
    await fc.assert(
      fc.property(fc.oneof(damaged, fc.uint8Array({ maxLength: 12 })), (command) => {
        const found = read(command);
        if (found === undefined) return;
        plain++;
        expect(decodeWriteCommand(command)).toEqual(found);
      }),
      { numRuns: repeats(2000) },
    );
    expect(plain).toBeGreaterThan(repeats(200));
  });
});
