import { isUtf8 } from "node:buffer";
import { StatusError } from "../../member/node/streams/served-call.ts";

/** A JSON value that is not a container. A number keeps its text, so that no digit is lost. */
export type JsonScalar =
  | { readonly kind: "string" | "number"; readonly text: string }
  | { readonly kind: "true" | "false" | "null" };

/** The request is not JSON, or does not match its message type. */
export class InvalidJson extends StatusError {
  constructor(message: string) {
    super("INVALID_ARGUMENT", message);
  }
}

const [quote, backslash, newline] = [0x22, 0x5c, 0x0a];
const literals = ["true", "false", "null"] as const;
const numberSyntax = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
/** A backslash, or a byte that is not printable ASCII. */
const needsDecoding = /[^\x20-\x5b\x5d-\x7e]/;
const loneSurrogate = /\p{Surrogate}/u;
/** How much of a token an error message quotes. */
const quotedBytesMax = 64;

export function isJsonSpace(byte: number): boolean {
  return byte === 0x20 || byte === newline || byte === 0x0d || byte === 0x09;
}

/**
 * Reads JSON one token at a time. `JSON.parse` is no alternative: it rounds 64-bit numbers, hides
 * duplicate names, and blocks the event loop for a whole body.
 *
 * Methods throw `InvalidJson` if the syntax is invalid.
 */
export class JsonTokens {
  readonly #bytes: Buffer;
  position = 0;

  constructor({ buffer, byteOffset, length }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, length);
  }

  /** Skips white space, and returns the position of the next token. */
  start(): number {
    const bytes = this.#bytes;
    let at = this.position;
    while (at < bytes.length && isJsonSpace(bytes[at]!)) at++;
    this.position = at;
    return at;
  }

  isAtEnd(): boolean {
    return this.start() === this.#bytes.length;
  }

  isAt(character: string): boolean {
    return this.#bytes[this.start()] === character.charCodeAt(0);
  }

  /** Consumes `character` if it comes next. */
  take(character: string): boolean {
    if (!this.isAt(character)) return false;
    this.position++;
    return true;
  }

  /** After an item of a container, consumes a comma and returns true, or consumes `closing`. */
  hasNext(closing: "}" | "]"): boolean {
    if (this.take(",")) return true;
    if (this.take(closing)) return false;
    throw this.#unexpected(`',' or '${closing}'`);
  }

  /** Reads the name of a member. */
  name(): string {
    if (!this.isAt('"')) throw this.#unexpected("a name in double quotes");
    return this.#string();
  }

  colon(): void {
    if (!this.take(":")) throw this.#unexpected("':'");
  }

  scalar(): JsonScalar {
    if (this.isAt('"')) return { kind: "string", text: this.#string() };
    const bytes = this.#bytes;
    const from = this.position;
    let to = from;
    while (to < bytes.length && isInWord(bytes[to]!)) to++;
    const text = bytes.toString("latin1", from, to);
    const literal = literals.find((one) => one === text);
    if (literal === undefined && !numberSyntax.test(text)) throw this.#unexpected("a value");
    this.position = to;
    return literal === undefined ? { kind: "number", text } : { kind: literal };
  }

  /** Returns the text from `from` to the current position, shortened for an error message. */
  quoted(from: number): string {
    const to = Math.min(this.position, from + quotedBytesMax);
    return `${this.#bytes.toString("utf8", from, to)}${to < this.position ? "..." : ""}`;
  }

  /** Builds an error that gives the line and column of position `at`. */
  error(at: number, problem: string): InvalidJson {
    const bytes = this.#bytes;
    let [line, lineAt] = [1, 0];
    for (let before = 0; before < at; before++) {
      if (bytes[before] !== newline) continue;
      line += 1;
      lineAt = before + 1;
    }
    const column = bytes.toString("utf8", lineAt, at).length + 1;
    return new InvalidJson(`proto: (line ${line}:${column}): ${problem}`);
  }

  #string(): string {
    const bytes = this.#bytes;
    const from = this.position;
    let at = bytes.indexOf(quote, from + 1);
    if (at === -1) throw truncated();
    const text = bytes.toString("latin1", from + 1, at);
    const special = text.search(needsDecoding);
    if (special !== -1) {
      // The quote that was found may be an escaped one.
      for (at = from + 1 + special; at < bytes.length && bytes[at] !== quote; at++)
        if (bytes[at] === backslash) at++;
      if (at >= bytes.length) throw truncated();
    }
    this.position = at + 1;
    return special === -1 ? text : this.#unescaped(from);
  }

  #unescaped(from: number): string {
    const source = this.#bytes.subarray(from, this.position);
    if (!isUtf8(source)) throw this.error(from, "invalid UTF-8 in string");
    let text: string;
    try {
      text = JSON.parse(source.toString()) as string;
    } catch {
      throw this.error(from, "invalid escape code or unescaped control character in string");
    }
    if (loneSurrogate.test(text)) throw this.error(from, "unpaired surrogate in string");
    return text;
  }

  #unexpected(expected: string): InvalidJson {
    if (this.isAtEnd()) return truncated();
    const found = JSON.stringify(this.#bytes.toString("utf8", this.position, this.position + 16));
    return this.error(this.position, `invalid JSON: expected ${expected}, found ${found}`);
  }
}

function truncated(): InvalidJson {
  return new InvalidJson("unexpected EOF");
}

/** Whether the byte can be part of a number or a literal: a letter, a digit, a sign or a point. */
function isInWord(byte: number): boolean {
  const isLetter = (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a;
  const isDigit = byte >= 0x30 && byte <= 0x39;
  return isLetter || isDigit || byte === 0x2b || byte === 0x2d || byte === 0x2e;
}
