import type { HttpInput } from "../../member/node/streams/http-call.ts";
import { Writer } from "../../wire/codec/writer.ts";
import { isJsonSpace } from "./json-tokens.ts";

const [quote, backslash] = [0x22, 0x5c];
const [openArray, closeArray, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d];

/**
 * Splits a request body into its top-level JSON objects while it arrives. It does not validate:
 * input that cannot be an object, or ends within one, is yielded too, for the parser to reject.
 * A message is valid, and counts against the limits of the node, until the next one is requested.
 */
export async function* jsonMessages(input: HttpInput): AsyncGenerator<Uint8Array, void> {
  const ends = new ObjectEnds();
  const begun = new Writer();
  for (let chunk = await input.read(); chunk !== undefined; chunk = await input.read()) {
    while (chunk.length > 0) {
      const spaces = begun.position === 0 ? spacesBefore(chunk) : 0;
      input.release(spaces);
      chunk = chunk.subarray(spaces);
      if (chunk.length === 0) break;
      const end = begun.position === 0 && chunk[0] !== openObject ? chunk.length : ends.find(chunk);
      const part = chunk.subarray(0, end);
      chunk = chunk.subarray(part.length);
      begun.ensure(part.length);
      begun.raw(part);
      if (end === undefined) break;
      yield begun.finish();
      input.release(begun.position);
      begun.position = 0;
      if (begun.bytes.length > keptBytesMax) begun.bytes = new Uint8Array(0);
    }
  }
  if (begun.position > 0) yield begun.finish();
}

/** A larger buffer is dropped after its message, because a stream can stay open for days. */
const keptBytesMax = 4_096;

function spacesBefore(bytes: Uint8Array): number {
  let count = 0;
  while (count < bytes.length && isJsonSpace(bytes[count]!)) count++;
  return count;
}

/** Tracks brackets and strings across chunks. */
class ObjectEnds {
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** Returns the position after the current object, or `undefined` if it continues. */
  find(bytes: Uint8Array): number | undefined {
    for (let at = 0; at < bytes.length; at++) {
      const byte = bytes[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === quote) this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = byte === backslash;
      else if (byte === openObject || byte === openArray) this.#depth++;
      else if ((byte === closeObject || byte === closeArray) && --this.#depth === 0) return at + 1;
    }
    return undefined;
  }
}
