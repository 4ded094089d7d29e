export interface RankedKey {
  readonly bytes: Uint8Array;
  /** The number of distinct keys before this one, in byte order. */
  rank: number;
}

/**
 * Sets the rank of each key with a radix sort, which reads a shared prefix once per key. A
 * comparison sort would reread it on every comparison, which is slow for thousands of long keys.
 */
export function rankKeys(all: readonly RankedKey[]): void {
  const stack = all.length === 0 ? [] : [{ keys: all, offset: 0 }];
  let rank = 0;
  for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
    const { keys } = top;
    const offset = keys.length === 1 ? keys[0]!.bytes.length : commonPrefixEnd(keys, top.offset);
    const byNextByte: RankedKey[][] = [];
    const nextBytes: number[] = [];
    let hasEnded = false;
    for (const key of keys) {
      if (key.bytes.length === offset) {
        key.rank = rank;
        hasEnded = true;
        continue;
      }
      const byte = key.bytes[offset]!;
      const group = byNextByte[byte];
      if (group !== undefined) group.push(key);
      else {
        byNextByte[byte] = [key];
        nextBytes.push(byte);
      }
    }
    if (hasEnded) rank++;
    for (const byte of nextBytes.sort((a, b) => b - a))
      stack.push({ keys: byNextByte[byte]!, offset: offset + 1 });
  }
}

/**
 * Returns where the keys' common prefix ends, given that they match before `from`. The compared
 * window doubles each time, so few bytes are read past the first mismatch.
 */
function commonPrefixEnd(keys: readonly RankedKey[], from: number): number {
  const first = keys[0]!.bytes;
  for (let start = from, window = 1; ; start += window, window *= 2) {
    let end = start + window;
    for (let index = 0; index < keys.length && end > start; index++) {
      const { bytes } = keys[index]!;
      const limit = Math.min(end, bytes.length);
      end = start;
      while (end < limit && bytes[end] === first[end]) end++;
    }
    if (end < start + window) return end;
  }
}
