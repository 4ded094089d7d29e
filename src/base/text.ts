const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Decodes UTF-8. Keeps a leading byte order mark, and gives U+FFFD for malformed bytes. */
export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}
