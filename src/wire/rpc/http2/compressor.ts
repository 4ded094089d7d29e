import { gzip } from "../../../platform/threads/compute.ts";
import type { Http2Stream } from "./http2-stream.ts";
import { MESSAGE_PREFIX_BYTES } from "./message-reader.ts";

/**
 * Both ends of a call send this header if they want long messages compressed. Its value is the size of the
 * largest message that the sender of the header decompresses.
 * @internal
 */
export const COMPRESSION_HEADER = "d-engine-compression";

/** Shorter messages are not worth a trip to another thread. */
const messageBytesMin = 16 * 1024;
/** After a message that has not shrunk by a tenth, this many are sent as they are. */
const skippedAfterMiss = 16;

/**
 * Sends the messages of a stream in order, and compresses some in another thread. The caller bounds the
 * waiting messages, by their `taken` callbacks.
 * @internal
 */
export class Compressor {
  readonly #stream: Pick<Http2Stream, "send" | "sendBody" | "guard">;
  readonly #bytesMax: number;
  /** Settles when all waiting messages have been sent. */
  #last: Promise<void> | undefined;
  #skipsLeft = 0;

  /** `header` is the peer's `COMPRESSION_HEADER`. */
  constructor(stream: Pick<Http2Stream, "send" | "sendBody" | "guard">, header: string) {
    this.#stream = stream;
    this.#bytesMax = Number(header);
  }

  send(message: Uint8Array, taken: (() => void) | undefined, mayCompress: boolean): void {
    const fits = message.length >= messageBytesMin && message.length <= this.#bytesMax;
    const compresses = mayCompress && fits && --this.#skipsLeft < 0;
    const stream = this.#stream;
    if (!compresses && this.#last === undefined) return stream.send([message], taken);
    const sent = (this.#last ?? Promise.resolve()).then(async () => {
      // A message that cannot be compressed is still sent.
      const packed = compresses ? await gzip(message).catch(() => message) : message;
      const hasShrunk = packed.length < 0.9 * message.length;
      if (compresses && !hasShrunk) this.#skipsLeft = skippedAfterMiss;
      if (this.#last === sent) this.#last = undefined;
      stream.guard(() =>
        hasShrunk ? stream.sendBody(framed(packed), taken) : stream.send([message], taken),
      );
    });
    this.#last = sent;
  }
}

function framed(packed: Uint8Array): Buffer {
  const prefix = Buffer.alloc(MESSAGE_PREFIX_BYTES, 1);
  prefix.writeUInt32BE(packed.length, 1);
  return Buffer.concat([prefix, packed]);
}
