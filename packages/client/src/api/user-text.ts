import { EngineError } from "@d-engine/core";

/**
 * The text of a file that somebody wrote: with an editor, a shell or a spreadsheet, on any system. That is
 * UTF-8, or UTF-16 with the byte order mark that Windows PowerShell 5 and Notepad write. Whatever ends its
 * lines, they end in `\n` here; a byte order mark is no part of it.
 *
 * @throws EngineError `INVALID_REQUEST` that says of bytes that are no text what and where they are
 * @example
 * const script = userText(await readFile("move.txt"));
 * @internal
 */
export function userText(bytes: Uint8Array): string {
  const text = decoded(bytes).replace(/\r\n?/g, "\n");
  const at = text.indexOf("\0");
  if (at === -1) return text;
  throw notText(
    `a zero byte (${placeIn(text, at)}); if this is UTF-16, its byte order mark is missing`,
  );
}

/**
 * The first line of such a text: a password or token, with whatever ends the file left out.
 * @internal
 */
export function userSecret(bytes: Uint8Array): string {
  return userText(bytes).split("\n", 1)[0] ?? "";
}

/**
 * PEM as its readers take it: a file in UTF-16 as UTF-8, and every other byte for byte, as it may be
 * anything that they know.
 * @internal
 */
export function userPem<T extends Uint8Array>(bytes: T): T | Uint8Array {
  return utf16Of(bytes) === undefined ? bytes : new TextEncoder().encode(userText(bytes));
}

/**
 * The first character of `text` that looks like a space or a quote, or like nothing, and is another one,
 * with its place; `undefined` without any. For saying why a text that looks right cannot be read.
 * @internal
 */
export function strangeCharacter(text: string): string | undefined {
  const match = strange.exec(text);
  if (match === null) return undefined;
  const [char] = match;
  const code = (char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  return `${nameOf(char)} (U+${code}) in ${placeIn(text, match.index)}`;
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
      throw notText("as UTF-16 it has an odd number of bytes or half a character");
    // What is no text becomes this mark where it is not refused.
    const text = new TextDecoder().decode(bytes).replace(/\r\n?/g, "\n");
    throw notText(`its bytes are not UTF-8 (${placeIn(text, text.indexOf("\ufffd"))})`);
  }
}

function utf16Of([first, second]: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : undefined;
}

/** Lines and columns count from 1; a column is a character, as editors show it. */
function placeIn(text: string, at: number): string {
  const lines = text.slice(0, at).split("\n");
  return `line ${lines.length}, column ${[...(lines.at(-1) ?? "")].length + 1}`;
}

function notText(what: string): EngineError {
  return new EngineError("INVALID_REQUEST", `${what}: save it as UTF-8`);
}
