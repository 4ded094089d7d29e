import { isDeepStrictEqual } from "node:util";
import { ConnectionFault } from "../../../../src/wire/rpc/http2/connection-fault.ts";
import { FrameReader } from "../../../../src/wire/rpc/http2/frame-reader.ts";
import { HeaderEncoder } from "../../../../src/wire/rpc/http2/header-encoder.ts";
import { HeaderList } from "../../../../src/wire/rpc/http2/header-list.ts";
import { HpackDecoder } from "../../../../src/wire/rpc/http2/hpack-decoder.ts";
import { MessageReader } from "../../../../src/wire/rpc/http2/message-reader.ts";
import type { HeaderField } from "../../../../src/wire/rpc/http2/static-table.ts";
import type { Prng } from "../../../harness/index.ts";
import { checkRoundTrip, type FuzzTarget, RoundTripError } from "../target.ts";

const isFault = (error: unknown): boolean => error instanceof ConnectionFault;
const samplesWanted = 20;

function many(random: Prng, make: () => Uint8Array): Uint8Array[] {
  return Array.from({ length: samplesWanted }, () => make()).map((one) =>
    // Also try several items in a row.
    random.below(3) === 0 ? Buffer.concat([one, make(), make()]) : one,
  );
}

/** Decodes a header block with a fresh HPACK table. */
function fieldsOf(block: Uint8Array): readonly HeaderField[] {
  let found: readonly HeaderField[] = [];
  const decoder = new HpackDecoder(64 * 1024, (fields, isTooLarge) => {
    found = fields;
    return new HeaderList(fields, isTooLarge);
  });
  decoder.decode(Buffer.from(block));
  return found;
}

function encoded(fields: readonly HeaderField[]): Uint8Array {
  const encoder = new HeaderEncoder((name) => name.length % 2 === 0);
  return encoder.encode(fields.map(({ name, value }) => [name, value]));
}

const headersTarget: FuzzTarget = {
  name: "framing/headers",
  isRefusal: isFault,
  samples: (random) =>
    many(random, () => {
      const text = (): string => "a".repeat(random.below(40)) + String(random.below(1_000));
      const fields = Array.from({ length: 1 + random.below(6) }, () => ({
        name: text(),
        value: text(),
      }));
      return encoded(fields);
    }),
  run: (block) => {
    const fields = fieldsOf(block);
    // The encoder replaces illegal header characters, so those do not round-trip.
    const isPlain = fields.every(({ name, value }) => /^[\x20-\x7e]*$/.test(name + value));
    if (isPlain) checkRoundTrip(fields, encoded, fieldsOf);
  },
};

/** Returns what a reader emits when the bytes arrive in pieces of `pieceBytes`. */
type Reading = (bytes: Buffer, pieceBytes: number) => readonly string[];

/** Each piece is an object of 100 bytes, which would count as the reader's memory. This exceeds a frame. */
const splitBytesMax = 32_768;

function inPieces(bytes: Buffer, pieceBytes: number, push: (piece: Buffer) => void): void {
  for (let at = 0; at < bytes.length;) {
    const end = at < splitBytesMax ? at + pieceBytes : bytes.length;
    push(bytes.subarray(at, end));
    at = end;
  }
}

const frames: Reading = (bytes, pieceBytes) => {
  const emitted: string[] = [];
  const reader = new FrameReader((type, flags, stream, payload) => {
    emitted.push(`${type} ${flags} ${stream} ${payload.toString("hex")}`);
  });
  try {
    inPieces(bytes, pieceBytes, (piece) => reader.push(piece));
  } catch (error) {
    if (!isFault(error)) throw error;
    emitted.push("fault");
  }
  return emitted;
};

const messages: Reading = (bytes, pieceBytes) => {
  const emitted: string[] = [];
  const reader = new MessageReader(
    {
      message: (message) => void emitted.push(message.toString("hex")),
      ended: () => void emitted.push("end"),
      failed: (kind) => void emitted.push(kind),
    },
    1_000,
    "",
  );
  inPieces(bytes, pieceBytes, (piece) => reader.push(piece, false));
  reader.push(Buffer.alloc(0), true);
  return emitted;
};

/** Checks that a reader's output does not depend on how its input is split. */
function piecesTarget(name: string, read: Reading, sample: FuzzTarget["samples"]): FuzzTarget {
  return {
    name,
    isRefusal: () => false,
    samples: sample,
    run: (input) => {
      const bytes = Buffer.from(input);
      const whole = read(bytes, Math.max(1, bytes.length));
      for (const pieceBytes of [1, 2, 5, 9, 10, 33]) {
        const parts = read(bytes, pieceBytes);
        if (isDeepStrictEqual(parts, whole)) continue;
        throw new RoundTripError(
          `in pieces of ${pieceBytes} bytes it was read as ${parts}, not ${whole}`,
        );
      }
    },
  };
}

/** Builds a zeroed header of `headBytes` with a length field, followed by that many bytes. */
function prefixed(random: Prng, headBytes: number, lengthAt: number, lengthBytes: number): Buffer {
  const length = random.below(60);
  const bytes = Buffer.alloc(headBytes + length, random.below(256));
  bytes.fill(0, 0, headBytes);
  bytes.writeUIntBE(length, lengthAt, lengthBytes);
  return bytes;
}

/** The HTTP/2 and gRPC framing that every connection passes through. */
export const framingTargets: readonly FuzzTarget[] = [
  headersTarget,
  piecesTarget("framing/frames", frames, (random) => many(random, () => prefixed(random, 9, 0, 3))),
  piecesTarget("framing/messages", messages, (random) =>
    many(random, () => prefixed(random, 5, 1, 4)),
  ),
];
