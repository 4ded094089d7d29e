import { EngineError } from "../../base/errors.ts";

/**
 * Decodes a user-written text file: UTF-8, or UTF-16 with a byte order mark as written by Windows
 * PowerShell 5 and Notepad. Normalizes line endings to `\n` and strips the byte order mark.
 *
 * @throws EngineError `INVALID_REQUEST` with the kind and position of any invalid bytes
 * @example
 * const script = userText(await readFile("move.txt"));
 * @internal
 */
export function userText(bytes: Uint8Array): string {
  const text = decoded(bytes).replace(/\r\n?/g, "\n");
  const at = text.indexOf("\0");
  if (at === -1) return text;
  throw new NotTextError(
    `a zero byte (${positionOf(text, at)}); if this is UTF-16, its byte order mark is missing`,
  );
}

/** Returns the first line of a password or token file, without the line ending. @internal */
export function userSecret(bytes: Uint8Array): string {
  return userText(bytes).split("\n", 1)[0] ?? "";
}

/**
 * Converts a UTF-16 PEM file to UTF-8. Other input is returned unchanged, since it may be in any
 * format that the TLS library accepts.
 * @internal
 */
export function userPem<T extends Uint8Array>(bytes: T): T | Uint8Array {
  return utf16Of(bytes) === undefined ? bytes : new TextEncoder().encode(userText(bytes));
}

/**
 * Describes the first invisible character or lookalike space or quote in `text`, with its position,
 * or returns `undefined`. Helps explain why text that looks correct fails to parse.
 * @internal
 */
export function strangeCharacter(text: string): string | undefined {
  const match = strange.exec(text);
  if (match === null) return undefined;
  const [char] = match;
  const code = (char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  return `${nameOf(char)} (U+${code}) in ${positionOf(text, match.index)}`;
}

const strange = /(?![\n\t ])[\p{Cc}\p{Cf}\p{Z}\u2018-\u201f\u00ab\u00bb\u2800\u3164]/u;

const names: Readonly<Record<string, string>> = {
  "\u00a0": "a no-break space",
  "\u202f": "a narrow no-break space",
  "\u00ad": "a soft hyphen",
  "\u200b": "a zero-width space",
  "\u200c": "a zero-width non-joiner",
  "\u200d": "a zero-width joiner",
  "\u2060": "a word joiner",
  "\u3000": "an ideographic space",
  "\ufeff": "a byte order mark",
};

function nameOf(char: string): string {
  const known = names[char];
  if (known !== undefined) return known;
  if (/[\u2018-\u201f\u00ab\u00bb]/.test(char)) return "a typographic quote";
  if (/\p{Cc}/u.test(char)) return "a control character";
  return /\p{Z}/u.test(char) ? "an unusual space" : "an invisible character";
}

function decoded(bytes: Uint8Array): string {
  const encoding = utf16Of(bytes) ?? "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    if (encoding !== "utf-8")
      throw new NotTextError("invalid UTF-16 (odd byte count or unpaired surrogate)");
    // Lenient decoding turns invalid bytes into U+FFFD, which gives us their position.
    const text = new TextDecoder().decode(bytes).replace(/\r\n?/g, "\n");
    throw new NotTextError(`invalid UTF-8 (${positionOf(text, text.indexOf("\ufffd"))})`);
  }
}

/** Returns the encoding that a byte order mark at the start stands for, if it is UTF-16. @internal */
export function utf16Of([first, second]: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : undefined;
}

/** Formats a 1-based line and column. Columns count code points, as editors do. */
function positionOf(text: string, at: number): string {
  const lines = text.slice(0, at).split("\n");
  return `line ${lines.length}, column ${[...(lines.at(-1) ?? "")].length + 1}`;
}

/** Bytes that are not text. The message never quotes them, since they may be a secret. */
export class NotTextError extends EngineError {
  readonly what: string;

  constructor(what: string) {
    super("INVALID_REQUEST", `${what}: save it as UTF-8`);
    this.what = what;
  }
}
