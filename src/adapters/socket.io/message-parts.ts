/*
 * A channel carries 1 MiB, but the response to `fetchSockets` takes about a kilobyte for each socket.
 * So a message travels in parts, which arrive in their sender's order:
 *
 *   index of the part (1 byte) | number of parts (1 byte) | sender (16 bytes) | a piece of the message
 */

import { EngineError } from "../../base/errors.ts";
import { CHANNEL_VALUE_BYTES_MAX } from "../../wire/codec/channel.ts";

const headerBytes = 18;
const pieceBytesMax = CHANNEL_VALUE_BYTES_MAX - headerBytes;
/** Leaves space for several such messages in the leader's buffer for a subscriber. */
const messageBytesMax = 8 * 1024 * 1024;
/** Bounds what senders leave behind if they die between two parts. The oldest is dropped. */
const unfinishedMax = 32;

/** Splits the messages of one sender, and joins those of the others. */
export class MessageParts {
  readonly #sender: string;
  readonly #unfinished = new Map<string, Buffer[]>();

  /** @param sender 16 characters of ASCII */
  constructor(sender: string) {
    this.#sender = sender;
  }

  /** @throws EngineError `INVALID_REQUEST` if the message is too large */
  split(message: Buffer): Buffer[] {
    if (message.length > messageBytesMax) {
      const what = `a Socket.IO message has ${message.length} bytes; the limit is ${messageBytesMax}`;
      throw new EngineError("INVALID_REQUEST", `${what}; send less at once`);
    }
    const length = Math.ceil(message.length / pieceBytesMax);
    return Array.from({ length }, (_, index) => {
      const piece = message.subarray(index * pieceBytesMax, (index + 1) * pieceBytesMax);
      return Buffer.concat([Uint8Array.of(index, length), Buffer.from(this.#sender), piece]);
    });
  }

  /** Returns the message that `part` completes, unless it is our own or lacks a part. */
  join(part: Buffer): Buffer | undefined {
    const [index, count] = part;
    const sender = part.toString("latin1", 2, headerBytes);
    const pieces = index === 0 ? [] : this.#unfinished.get(sender);
    this.#unfinished.delete(sender);
    if (sender === this.#sender || pieces === undefined || pieces.length !== index)
      return undefined;
    if (pieces.push(part.subarray(headerBytes)) === count)
      return count === 1 ? pieces[0] : Buffer.concat(pieces);
    this.#unfinished.set(sender, pieces);
    const [oldest] = this.#unfinished.keys();
    if (this.#unfinished.size > unfinishedMax) this.#unfinished.delete(oldest!);
    return undefined;
  }

  /** Call this after a gap, or the end of one message could be joined to the start of another. */
  forget(): void {
    this.#unfinished.clear();
  }
}
