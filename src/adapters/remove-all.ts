import type { EngineClient } from "../client/api/engine-client.ts";
import { afterPrefix } from "../client/api/key-selection.ts";

export interface RemoveOptions {
  /** Prefixes whose keys are kept. */
  readonly except?: readonly string[];
  /** Maximum number of keys per delete. */
  readonly partKeys?: number;
}

export interface Span {
  readonly start: Uint8Array | string;
  readonly end: Uint8Array | string | undefined;
}

/** Half the limit for a single delete, because other clients may add keys concurrently. */
const partKeysDefault = 50_000;

/** Deletes all keys that start with `prefix`, in batches if there are too many for one command. */
export async function removeAll(
  client: EngineClient,
  prefix: string,
  { except = [], partKeys = partKeysDefault }: RemoveOptions = {},
): Promise<void> {
  for (const span of spansOf(prefix, except)) await removeSpan(client, span, partKeys);
}

/** Splits the range of `prefix` at the ranges of `except`. */
function spansOf(prefix: string, except: readonly string[]): Span[] {
  if (except.some((kept) => prefix.startsWith(kept))) return [];
  const inside = except.filter((kept) => kept.startsWith(prefix)).map((kept) => Buffer.from(kept));
  const spans: Span[] = [];
  let start: Uint8Array = Buffer.from(prefix);
  for (const kept of inside.sort(Buffer.compare)) {
    if (Buffer.compare(kept, start) < 0) continue;
    if (Buffer.compare(start, kept) < 0) spans.push({ start, end: kept });
    start = afterPrefix(kept);
  }
  return [...spans, { start, end: prefix === "" ? undefined : afterPrefix(Buffer.from(prefix)) }];
}

/** Deletes the keys of `span`, in batches if there are too many for one command. */
export async function removeSpan(
  client: EngineClient,
  span: Span,
  partKeys = partKeysDefault,
): Promise<void> {
  while ((await client.range(span, { countOnly: true })).count > partKeys) {
    const { entries } = await client.range(span, { limit: partKeys, keysOnly: true });
    const last = entries.at(-1);
    if (last === undefined) return;
    // The end is exclusive, so append a zero byte to include the last key.
    await client.deleteRange({ start: span.start, end: Uint8Array.of(...last.key, 0) });
  }
  await client.deleteRange(span);
}
