const chunkLength = 48;
/** So few keys are compared whole. */
const fewKeys = 16;

/**
 * Sorts distinct key strings in byte order. A comparison walks the common prefix of two keys, which
 * makes a plain sort of thousands of long keys slow. This groups them chunk by chunk instead, and so
 * reads a shared prefix once per key.
 */
export function sortKeys(keys: string[]): readonly string[] {
  const sorted: string[] = [];
  const stack = [{ keys, offset: 0 }];
  for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
    const end = top.offset + chunkLength;
    if (
      top.keys.length <= fewKeys ||
      (top.offset === 0 && top.keys.every(({ length }) => length <= end))
    ) {
      // The default order is that of code units.
      for (const key of top.keys.sort()) sorted.push(key);
      continue;
    }
    const groups = new Map<string, string[]>();
    for (const key of top.keys) {
      const chunk = key.slice(top.offset, end);
      const group = groups.get(chunk);
      if (group === undefined) groups.set(chunk, [key]);
      else group.push(key);
    }
    for (const chunk of [...groups.keys()].sort().reverse())
      stack.push({ keys: groups.get(chunk)!, offset: end });
  }
  return sorted;
}
