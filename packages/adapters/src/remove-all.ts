import type { EngineClient } from "@d-engine/client";

/** Half the limit for a single delete, because other clients may add keys concurrently. */
const partKeysDefault = 50_000;

/** Deletes all keys that start with `prefix`, in batches if there are too many for one command. */
export async function removeAll(
  client: EngineClient,
  prefix: string,
  partKeys = partKeysDefault,
): Promise<void> {
  while ((await client.range({ prefix }, { countOnly: true })).count > partKeys) {
    const { entries } = await client.range({ prefix }, { limit: partKeys, keysOnly: true });
    const last = entries.at(-1);
    if (last === undefined) return;
    // The end is exclusive, so append a zero byte to include the last key.
    await client.deleteRange({ start: prefix, end: Uint8Array.of(...last.key, 0) });
  }
  await client.deleteRange({ prefix });
}
