import { LimitError } from "./request-limits.ts";

/** Maximum nesting depth of objects and arrays. */
const JSON_DEPTH_MAX = 100;
/** Limited because `JSON.parse` is ten times slower per digit than per string character. */
const numberLengthMax = 128;

const [quote, backslash, comma, colon] = [0x22, 0x5c, 0x2c, 0x3a];
const [openArray, closeArray, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d];

/**
 * Finds where JSON values end and counts what they contain, without allocating. It does not validate:
 * `JSON.parse` does that, once the count has shown that parsing is affordable.
 */
export class JsonScanner {
  readonly #bytes: Uint8Array;
  position = 0;
  /** Number of objects skipped so far. */
  objects = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Skips white space, and returns the next byte without consuming it; `undefined` at the end. */
  peek(): number | undefined {
    const bytes = this.#bytes;
    let at = this.position;
    while (at < bytes.length && isSpace(bytes[at]!)) at++;
    this.position = at;
    return bytes[at];
  }

  isAt(character: string): boolean {
    return this.peek() === character.charCodeAt(0);
  }

  /** Consumes `character` if it comes next. */
  take(character: string): boolean {
    if (!this.isAt(character)) return false;
    this.position++;
    return true;
  }

  /**
   * Skips the next value, and returns the number of values in it, including itself. An empty object or
   * array counts twice. Stops within the value as soon as the count exceeds `valuesMax`.
   *
   * @throws LimitError if nesting exceeds `JSON_DEPTH_MAX` or a number is too long
   */
  skipValue(valuesMax: number): number {
    const first = this.peek();
    if (first === openObject || first === openArray) return this.#skipContainer(valuesMax);
    const bytes = this.#bytes;
    // Even a stray bracket is consumed, so that callers always advance.
    const from = this.position + 1;
    this.position = first === quote ? stringEnd(bytes, from) : literalEnd(bytes, from);
    return 1;
  }

  #skipContainer(valuesMax: number): number {
    const bytes = this.#bytes;
    let at = this.position;
    let depth = 0;
    let values = 1;
    do {
      const byte = bytes[at++]!;
      if (byte === quote) at = stringEnd(bytes, at);
      else if (byte === closeObject || byte === closeArray) depth--;
      else if (byte === comma || byte === openObject || byte === openArray) {
        if (++values > valuesMax) break;
        if (byte === openObject) this.objects++;
        if (byte !== comma && ++depth > JSON_DEPTH_MAX) {
          throw new LimitError("JSON", "levels of nesting", JSON_DEPTH_MAX);
        }
      } else if (byte > 0x20 && byte !== colon) at = literalEnd(bytes, at);
    } while (depth > 0 && at < bytes.length);
    this.position = at;
    return values;
  }
}

/** Returns the position after the closing quote of a string whose contents start at `from`. */
function stringEnd(bytes: Uint8Array, from: number): number {
  for (let at = from; at < bytes.length; at++) {
    const byte = bytes[at];
    if (byte === quote) return at + 1;
    if (byte === backslash) at++;
  }
  return bytes.length;
}

/** Returns the end of a number, `true`, `false` or `null` whose second character is at `from`. */
function literalEnd(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && !endsLiteral(bytes[at]!)) {
    if (++at - from >= numberLengthMax)
      throw new LimitError("JSON", "digits in a number", numberLengthMax);
  }
  return at;
}

function isSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

function endsLiteral(byte: number): boolean {
  return (
    isSpace(byte) || byte === comma || byte === colon || byte === closeObject || byte === closeArray
  );
}
