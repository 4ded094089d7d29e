/**
 * WebSocket frames (RFC 6455, section 5). A frame starts with a FIN bit, three reserved bits and
 * the opcode, then a mask bit and a 7-bit length. The lengths 126 and 127 announce a 16-bit and a
 * 64-bit length. A client's frames then have a 4-byte key that masks the payload.
 */
export const OPCODE = Object.freeze({
  ...{ continuation: 0, text: 1, binary: 2 },
  ...{ close: 8, ping: 9, pong: 10 },
});

export interface FrameListener {
  /** Receives part of a text or binary message, as soon as it arrives. */
  data(part: Buffer, endsMessage: boolean): void;
  control(opcode: number, payload: Buffer): void;
  /** The peer has violated the protocol. Nothing is delivered afterward. */
  violated(reason: string): void;
}

const [finBit, reservedBits, opcodeBits, maskBit] = [0x80, 0x70, 0x0f, 0x80];
const controlBytesMax = 125;
const maskBytes = 4;
const empty = Buffer.alloc(0);

/** Encodes an unfragmented frame of a server. */
export function encodeFrame(opcode: number, payload: Uint8Array): Buffer {
  const { length } = payload;
  const head = Buffer.alloc(length < 126 ? 2 : length < 2 ** 16 ? 4 : 10);
  head[0] = finBit | opcode;
  head[1] = length < 126 ? length : length < 2 ** 16 ? 126 : 127;
  if (head[1] === 126) head.writeUInt16BE(length, 2);
  if (head[1] === 127) head.writeBigUInt64BE(BigInt(length), 2);
  return Buffer.concat([head, payload]);
}

interface DataFrame {
  readonly isFinal: boolean;
  readonly mask: Buffer;
  readonly length: number;
  delivered: number;
}

/** Decodes a client's frames. It buffers at most one header or one control frame. */
export class FrameDecoder {
  readonly #listener: FrameListener;
  #pending: Buffer = empty;
  #frame: DataFrame | undefined;
  #isInMessage = false;
  #isBroken = false;

  constructor(listener: FrameListener) {
    this.#listener = listener;
  }

  push(chunk: Buffer): void {
    let rest = this.#pending.length === 0 ? chunk : Buffer.concat([this.#pending, chunk]);
    while (rest.length > 0 && !this.#isBroken) {
      const used = this.#frame === undefined ? this.#begin(rest) : this.#deliver(this.#frame, rest);
      if (used === 0) break;
      rest = rest.subarray(used);
    }
    this.#pending = this.#isBroken ? empty : Buffer.from(rest);
  }

  /** Reads a header, or a whole control frame. Returns the bytes used; 0 if more are needed. */
  #begin(bytes: Buffer): number {
    const [first = 0, second] = bytes;
    if (second === undefined) return 0;
    const problem = this.#problemOf(first, second);
    if (problem !== undefined) {
      this.#isBroken = true;
      this.#listener.violated(problem);
      return 0;
    }
    const short = second & ~maskBit;
    const maskAt = short < 126 ? 2 : short === 126 ? 4 : 10;
    const payloadAt = maskAt + maskBytes;
    if (bytes.length < payloadAt) return 0;
    const mask = Buffer.from(bytes.subarray(maskAt, payloadAt));
    const opcode = first & opcodeBits;
    if (opcode >= OPCODE.close) {
      const end = payloadAt + short;
      if (bytes.length < end) return 0;
      this.#listener.control(opcode, unmasked(bytes.subarray(payloadAt, end), mask, 0));
      return end;
    }
    const length =
      short < 126
        ? short
        : Number(short === 126 ? bytes.readUInt16BE(2) : bytes.readBigUInt64BE(2));
    this.#frame = { isFinal: (first & finBit) !== 0, mask, length, delivered: 0 };
    this.#isInMessage = !this.#frame.isFinal;
    return payloadAt + this.#deliver(this.#frame, bytes.subarray(payloadAt));
  }

  #deliver(frame: DataFrame, bytes: Buffer): number {
    const part = bytes.subarray(0, Math.min(bytes.length, frame.length - frame.delivered));
    const payload = unmasked(part, frame.mask, frame.delivered);
    frame.delivered += part.length;
    const isComplete = frame.delivered === frame.length;
    if (isComplete) this.#frame = undefined;
    this.#listener.data(payload, isComplete && frame.isFinal);
    return part.length;
  }

  #problemOf(first: number, second: number): string | undefined {
    const opcode = first & opcodeBits;
    if ((first & reservedBits) !== 0) return "a frame has a reserved bit set";
    if ((second & maskBit) === 0) return "a frame is not masked";
    if (!Object.values<number>(OPCODE).includes(opcode)) return `opcode ${opcode} is unknown`;
    if (opcode >= OPCODE.close) {
      const isValid = (first & finBit) !== 0 && (second & ~maskBit) <= controlBytesMax;
      return isValid ? undefined : "a control frame is fragmented or too long";
    }
    const isInOrder = (opcode === OPCODE.continuation) === this.#isInMessage;
    return isInOrder ? undefined : "the fragments of a message are out of order";
  }
}

function unmasked(part: Buffer, mask: Buffer, offset: number): Buffer {
  const payload = Buffer.allocUnsafe(part.length);
  for (let at = 0; at < part.length; at++) payload[at] = part[at]! ^ mask[(offset + at) & 3]!;
  return payload;
}
