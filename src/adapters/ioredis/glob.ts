import type { Binary } from "./binary.ts";

/** A star, or a test of one byte. */
type Token = "*" | ((byte: Binary) => boolean);

/** Compiles a Redis pattern. Unlike a regular expression, it never takes exponential time. */
export function globOf(pattern: Binary): (name: Binary) => boolean {
  const parts = pattern.match(/\\.|\[(?:\\.|[^\]]-.|[^\]])*\]?|./gs) ?? [];
  const tokens = parts.map(tokenOf);
  return (name) => {
    let [next, star, retryAt] = [0, -1, 0];
    for (let at = 0; at < name.length;) {
      const token = tokens[next];
      if (token === "*") [star, retryAt] = [++next, at];
      else if (token?.(name[at]!)) [next, at] = [next + 1, at + 1];
      else if (star < 0) return false;
      else [next, at] = [star, ++retryAt];
    }
    return tokens.slice(next).every((token) => token === "*");
  };
}

/** Returns a text that every match of `pattern` starts with. */
export function literalStartOf(pattern: Binary): Binary {
  return /^[^*?[\\]*/.exec(pattern)![0];
}

function tokenOf(part: Binary): Token {
  if (part === "*") return part;
  if (part === "?") return () => true;
  if (part[0] !== "[") return (byte) => byte === part.at(-1);
  const isNegated = part[1] === "^";
  const items = part.slice(isNegated ? 2 : 1).match(/\\.|[^\]]-.|[^\]]/gs) ?? [];
  const ranges = items.map((item) =>
    [item.length === 3 ? item[0]! : item.at(-1)!, item.at(-1)!].sort(),
  );
  return (byte) => ranges.some(([low, high]) => byte >= low! && byte <= high!) !== isNegated;
}
