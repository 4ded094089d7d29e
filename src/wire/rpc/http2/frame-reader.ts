import { ConnectionFault } from "./connection-fault.ts";
import { FRAME_HEADER_BYTES, FRAME_PAYLOAD_BYTES, H2_CODE } from "./frame-types.ts";

/** Called for each frame. The payload is a view of the received bytes, which are never modified. */
export type FrameListener = (type: number, flags: number, stream: number, payload: Buffer) => void;

/**
 * Splits a connection's byte stream into frames. Copies only frames that span several chunks.
 * @internal
 */
export class FrameReader {
  readonly #onFrame: FrameListener;
  #pieces: Buffer[] = [];
  /** Bytes in `#pieces`. */
  #have = 0;
  /** The size of the partial frame, or of a frame header until the header is complete. */
  #need = FRAME_HEADER_BYTES;
  #isStopped = false;

  constructor(onFrame: FrameListener) {
    this.#onFrame = onFrame;
  }

  /**
   * Parses the frames in `chunk`. If `mustWait` returns true between frames, returns the unread
   * remainder, which the caller must push next.
   *
   * @throws ConnectionFault if a frame exceeds the maximum frame size
   */
  push(chunk: Buffer, mustWait?: () => boolean): Buffer | undefined {
    let at = this.#have === 0 ? 0 : this.#complete(chunk);
    while (!this.#isStopped && chunk.length - at >= FRAME_HEADER_BYTES) {
      const end = at + frameBytes(chunk, at);
      if (end > chunk.length) break;
      if (at > 0 && mustWait?.() === true) return chunk.subarray(at);
      this.#emit(chunk, at, end);
      at = end;
    }
    if (this.#isStopped || at >= chunk.length) return undefined;
    const rest = chunk.subarray(at);
    this.#pieces.push(rest);
    this.#have = rest.length;
    this.#need = rest.length < FRAME_HEADER_BYTES ? FRAME_HEADER_BYTES : frameBytes(rest, 0);
    return undefined;
  }

  /** Stops parsing, even in the middle of the current chunk. */
  stop(): void {
    this.#isStopped = true;
    this.#pieces = [];
  }

  /** Continues the partial frame and returns the offset of the next one. */
  #complete(chunk: Buffer): number {
    let at = 0;
    for (;;) {
      const end = Math.min(chunk.length, at + this.#need - this.#have);
      this.#pieces.push(chunk.subarray(at, end));
      this.#have += end - at;
      at = end;
      if (this.#have < this.#need) return at;
      const whole = Buffer.concat(this.#pieces, this.#have);
      this.#need = frameBytes(whole, 0);
      if (this.#need > this.#have) {
        this.#pieces = [whole];
        continue;
      }
      this.#pieces = [];
      this.#have = 0;
      this.#need = FRAME_HEADER_BYTES;
      this.#emit(whole, 0, whole.length);
      return at;
    }
  }

  #emit(bytes: Buffer, at: number, end: number): void {
    const stream = bytes.readUInt32BE(at + 5) & 0x7fff_ffff;
    const payload = bytes.subarray(at + FRAME_HEADER_BYTES, end);
    this.#onFrame(bytes[at + 3]!, bytes[at + 4]!, stream, payload);
  }
}

function frameBytes(bytes: Buffer, at: number): number {
  const payload = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!;
  if (payload <= FRAME_PAYLOAD_BYTES) return FRAME_HEADER_BYTES + payload;
  throw new ConnectionFault(
    H2_CODE.frameSizeError,
    `frame of ${payload} bytes exceeds the limit of ${FRAME_PAYLOAD_BYTES}`,
  );
}
