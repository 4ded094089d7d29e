import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { Entry } from "../../raft/entry.ts";
import { decodeEntry } from "./entry-decoder.ts";
import { encodeEntry } from "./entry-encoder.ts";
import { plainEntry } from "./plain-entry.ts";
import { Slab } from "./slab.ts";

const commandEntries = fc
  .tuple(
    fc.integer({ min: 1, max: 2 ** 49 - 1 }),
    fc.integer({ min: 1, max: 2 ** 49 - 1 }),
    fc.uint8Array({ maxLength: 300, size: "max" }),
  )
  .map(
    ([index, term, command]) => ({ index, term, payload: { kind: "command", command } }) as Entry,
  );

describe("plainEntry", () => {
  it("decodes a command entry in the middle of a buffer", async () => {
    await fc.assert(
      fc.property(commandEntries, (entry) => {
        const bytes = Uint8Array.of(0x08, ...encodeEntry(entry), 0x12);
        expect(plainEntry(bytes, 1, bytes.length - 1)).toEqual(entry);
      }),
    );
  });

  it("agrees with decodeEntry on any corrupt or truncated input that it accepts", async () => {
    const damage = fc.tuple(fc.nat(24), fc.nat(255), fc.nat(3));
    await fc.assert(
      fc.property(commandEntries, damage, (entry, [at, byte, cut]) => {
        const bytes = encodeEntry(entry);
        bytes[at % bytes.length] = byte;
        const to = bytes.length - cut;
        const plain = plainEntry(bytes, 0, to);
        if (plain !== undefined) expect(plain).toEqual(decodeEntry(bytes.subarray(0, to)));
      }),
      { numRuns: 5_000 },
    );
  });

  it.each([
    { name: "an index above 2^53", hex: "088080808080808010 1001 1a02 1200" },
    { name: "a noop", hex: "0801 1001 1a02 0a00" },
    { name: "a field after the payload", hex: "0801 1001 1a02 1200 2001" },
    { name: "a truncated varint", hex: "0801 1081" },
  ])("defers to the full decoder for $name", ({ hex }) => {
    const bytes = Buffer.from(hex.replaceAll(" ", ""), "hex");
    expect(plainEntry(bytes, 0, bytes.length)).toBeUndefined();
  });

  it("copies the command into a slab, so the input is not retained", () => {
    const bytes = Uint8Array.of(0x08, 1, 0x10, 1, 0x1a, 3, 0x12, 1, 7);
    const entry = plainEntry(bytes, 0, bytes.length, new Slab());
    bytes.fill(0);
    expect(entry?.payload).toEqual({ kind: "command", command: Uint8Array.of(7) });
  });
});
