import type { EngineClient } from "@d-engine/client";

/** Keys per page. */
const pageKeys = 500;
const utf8 = new TextDecoder();

/** Decodes UTF-8. */
export function textOf(bytes: Uint8Array): string {
  return utf8.decode(bytes);
}

/** Yields the entries under `root + prefix` at one revision, with `root` stripped from keys. */
export async function* textEntries(
  client: EngineClient,
  root: string,
  prefix = "",
  keysOnly = false,
): AsyncGenerator<readonly [key: string, value: string], undefined> {
  const selection = { prefix: root + prefix };
  for await (const { entries } of client.pages(selection, { limit: pageKeys, keysOnly })) {
    for (const { key, value } of entries) yield [textOf(key).slice(root.length), textOf(value)];
  }
}
