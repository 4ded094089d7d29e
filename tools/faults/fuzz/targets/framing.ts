import { isDeepStrictEqual } from "node:util";
import {
  ConnectionFault,
  FrameReader,
  HeaderEncoder,
  type HeaderField,
  HeaderList,
  HpackDecoder,
  MessageReader,
} from "@d-engine/rpc/http2";
import type { Prng } from "../prng.js";
import { type FuzzTarget, keepsMeaning, MeaningLost } from "../target.js";

const isFault = (error: unknown): boolean => error instanceof ConnectionFault;
const samplesWanted = 20;

function many(random: Prng, make: () => Uint8Array): Uint8Array[] {
  return Array.from({ length: samplesWanted }, () => make()).map((one) =>
    // Several of them in a row are an input, too.
    random.below(3) === 0 ? Buffer.concat([one, make(), make()]) : one,
  );
}

/** All fields of a block that comes first on its connection. */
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
    // Characters that no header may have are replaced when they are written.
    const isPlain = fields.every(({ name, value }) => /^[\x20-\x7e]*$/.test(name + value));
    if (isPlain) keepsMeaning(fields, encoded, fieldsOf);
  },
};

/** What a reader says of bytes that arrive in pieces of these lengths. */
type Reading = (bytes: Buffer, pieceBytes: number) => readonly string[];

function inPieces(bytes: Buffer, pieceBytes: number, push: (piece: Buffer) => void): void {
  for (let at = 0; at < bytes.length; at += pieceBytes) push(bytes.subarray(at, at + pieceBytes));
}

const frames: Reading = (bytes, pieceBytes) => {
  const told: string[] = [];
  const reader = new FrameReader((type, flags, stream, payload) => {
    told.push(`${type} ${flags} ${stream} ${payload.toString("hex")}`);
  });
  try {
    inPieces(bytes, pieceBytes, (piece) => reader.push(piece));
  } catch (error) {
    if (!isFault(error)) throw error;
    told.push("fault");
  }
  return told;
};

const messages: Reading = (bytes, pieceBytes) => {
  const told: string[] = [];
  const reader = new MessageReader(
    {
      message: (message) => void told.push(message.toString("hex")),
      ended: () => void told.push("end"),
      failed: (kind) => void told.push(kind),
    },
    1_000,
    "",
  );
  inPieces(bytes, pieceBytes, (piece) => reader.push(piece, false));
  reader.push(Buffer.alloc(0), true);
  return told;
};

/** Whatever pieces bytes arrive in, they mean the same. */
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
        throw new MeaningLost(
          `in pieces of ${pieceBytes} bytes it was read as ${parts}, not ${whole}`,
        );
      }
    },
  };
}

/** `headBytes` zeros, a length before them or within, and as many bytes behind them. */
function prefixed(random: Prng, headBytes: number, lengthAt: number, lengthBytes: number): Buffer {
  const length = random.below(60);
  const bytes = Buffer.alloc(headBytes + length, random.below(256));
  bytes.fill(0, 0, headBytes);
  bytes.writeUIntBE(length, lengthAt, lengthBytes);
  return bytes;
}

/** What every connection is read with. */
export const framingTargets: readonly FuzzTarget[] = [
  headersTarget,
  piecesTarget("framing/frames", frames, (random) => many(random, () => prefixed(random, 9, 0, 3))),
  piecesTarget("framing/messages", messages, (random) =>
    many(random, () => prefixed(random, 5, 1, 4)),
  ),
];
