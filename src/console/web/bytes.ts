import { escaped, nameLabel, needsEscapes, oneLine, revealedJson } from "./escapes.ts";
import { indentJson } from "./indent-json.ts";

export type ValueForm = "text" | "json" | "hex";

export function textToBase64(text: string): string {
  return new TextEncoder().encode(text).toBase64();
}

/**
 * Decodes UTF-8, or returns `undefined` for binary data. If `isCut`, the bytes may end in the middle
 * of a character.
 */
export function decoded(bytes: Uint8Array, isCut = false): string | undefined {
  try {
    const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    const text = decoder.decode(bytes, { stream: isCut });
    // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern detects control characters
    return /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Formats a value as text, with escapes only if it needs them; `undefined` for binary data. */
export function asText(bytes: Uint8Array, isCut = false): string | undefined {
  const text = decoded(bytes, isCut);
  return text !== undefined && needsEscapes(text) ? escaped(text) : text;
}

/** Formats a key on one line: as text if possible, otherwise with escapes such as `\xff`. */
export function keyLabel(base64: string): string {
  const bytes = Uint8Array.fromBase64(base64);
  const text = decoded(bytes);
  if (text !== undefined) return nameLabel(text);
  return Array.from(bytes, (byte) =>
    byte > 0x20 && byte < 0x7f ? oneLine(String.fromCharCode(byte)) : `\\x${hexOf(byte)}`,
  ).join("");
}

/** Formats the first bytes of a value on one line. */
export function previewOf(base64: string, valueBytes: number): string {
  const bytes = Uint8Array.fromBase64(base64);
  const text = decoded(bytes, valueBytes > bytes.length);
  return text === undefined ? Array.from(bytes.subarray(0, 24), hexOf).join(" ") : oneLine(text);
}

/** Pretty-prints a value if it is a JSON object or array. */
export function asJson(bytes: Uint8Array): string | undefined {
  const text = decoded(bytes);
  const json = text !== undefined && /^\s*[[{]/.test(text) ? indentJson(text) : undefined;
  return json && revealedJson(json);
}

/** Formats a hex dump with 16 bytes per line: offset, hex and ASCII. */
export function asHex(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = Array.from(bytes.subarray(at, at + 16));
    const ascii = line.map((byte) =>
      byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : ".",
    );
    const hex = line.map(hexOf).join(" ").padEnd(47);
    lines.push(`${at.toString(16).padStart(6, "0")}  ${hex}  ${ascii.join("")}`);
  }
  return lines.join("\n");
}

/** Picks the most readable format for a value. */
export function bestForm(bytes: Uint8Array, isCut = false): ValueForm {
  if (asJson(bytes) !== undefined) return "json";
  return decoded(bytes, isCut) === undefined ? "hex" : "text";
}

function hexOf(byte: number): string {
  return byte.toString(16).padStart(2, "0");
}
