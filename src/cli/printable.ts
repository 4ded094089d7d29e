const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
// Control characters that a terminal would interpret, and bidirectional overrides.
const unsafe = /(?![\n\t])[\p{Control}\p{Bidi_Control}]/u;

/** Decodes UTF-8, or returns `undefined` if the bytes are not valid UTF-8. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    // Binary values are expected, so this is not an error.
    return undefined;
  }
}

/** Decodes the bytes if they are text that is safe to print on a terminal. */
export function plainTextOf(bytes: Uint8Array): string | undefined {
  const text = textOf(bytes);
  return text === undefined || unsafe.test(text) ? undefined : text;
}

/**
 * Renders bytes as one unambiguous, terminal-safe line. Backslashes, newlines and tabs become `\\`,
 * `\n` and `\t`; other control characters and invalid UTF-8 become `\xNN`.
 */
export function escaped(bytes: Uint8Array): string {
  const text = plainTextOf(bytes);
  if (text !== undefined) return text.replace(/[\\\n\t]/g, (char) => SHORT[char] ?? char);
  return Array.from(bytes, escapedByte).join("");
}

const SHORT: Readonly<Record<string, string>> = { "\\": "\\\\", "\n": "\\n", "\t": "\\t" };

function escapedByte(byte: number): string {
  const char = String.fromCharCode(byte);
  if (SHORT[char] !== undefined) return SHORT[char];
  if (byte >= 0x20 && byte < 0x7f) return char;
  return `\\x${byte.toString(16).padStart(2, "0")}`;
}

/**
 * Replaces the characters that a terminal would act on with `\uXXXX`, except newlines and tabs.
 * JSON and TOML read these escapes as the original characters.
 */
export function terminalSafe(text: string): string {
  return text.replace(everyUnsafe, unicodeEscape);
}

const everyUnsafe = new RegExp(unsafe, "gu");
// Also characters that have no width or look like a space.
const invisible =
  /\\|(?! )[\p{Control}\p{Format}\p{Separator}\p{Default_Ignorable_Code_Point}\u2800]/gu;

/** Renders a name or message as one line in which every character can be seen. */
export function visibleLine(text: string): string {
  return text.replace(invisible, (char) => SHORT[char] ?? unicodeEscape(char));
}

function unicodeEscape(char: string): string {
  const hex = (char.codePointAt(0) ?? 0).toString(16);
  return hex.length > 4 ? `\\u{${hex}}` : `\\u${hex.padStart(4, "0")}`;
}

/** Returns a JSON field called `name` for UTF-8 text, or `nameBase64` for other bytes. */
export function jsonBytes(name: string, bytes: Uint8Array): Readonly<Record<string, string>> {
  const text = textOf(bytes);
  if (text !== undefined) return { [name]: text };
  return { [`${name}Base64`]: Buffer.from(bytes).toString("base64") };
}
