export const KEY_BYTES = 16;
/** Bulk loads stay below etcd's limits of 128 operations and 1.5 MiB per transaction. */
export const BATCH = { keys: 50, concurrency: 8 } as const;

/** Returns keys that sort in the order of their numbers. */
export function recordKey(n: number): string {
  return `key/${String(n).padStart(KEY_BYTES - 4, "0")}`;
}
