export type ValueForm = "text" | "json" | "hex";

export function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
}

export function textToBase64(text: string): string {
  return toBase64(new TextEncoder().encode(text));
}

/** Returns `undefined` if the bytes are not printable UTF-8. */
export function asText(bytes: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern detects control characters
    return /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Formats a key on one line: as text if possible, otherwise with escapes such as `\xff`. */
export function keyLabel(base64: string): string {
  const bytes = fromBase64(base64);
  const text = asText(bytes);
  if (text !== undefined)
    return text.replace(/[\n\r\t]/g, (char) => JSON.stringify(char).slice(1, -1));
  return Array.from(bytes, (byte) =>
    byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : `\\x${hexOf(byte)}`,
  ).join("");
}

/**
 * Formats a value's preview on one line. The preview may end in the middle of a UTF-8 character.
 */
export function previewOf(base64: string, valueBytes: number): string {
  const bytes = fromBase64(base64);
  for (let cut = 0; cut < 4 && (cut === 0 || valueBytes > bytes.length); cut += 1) {
    const text = asText(bytes.subarray(0, bytes.length - cut));
    if (text !== undefined) return text.replace(/\s+/g, " ");
  }
  return Array.from(bytes.subarray(0, 24), hexOf).join(" ");
}

/** Pretty-prints a value if it is a JSON object or array. */
export function asJson(bytes: Uint8Array): string | undefined {
  const text = asText(bytes);
  if (text === undefined || !/^\s*[[{]/.test(text)) return undefined;
  try {
    return JSON.stringify(JSON.parse(text), undefined, 2);
  } catch {
    return undefined;
  }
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
export function bestForm(bytes: Uint8Array): ValueForm {
  if (asJson(bytes) !== undefined) return "json";
  return asText(bytes) === undefined ? "hex" : "text";
}

function hexOf(byte: number): string {
  return byte.toString(16).padStart(2, "0");
}
