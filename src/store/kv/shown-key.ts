const shownMax = 64;

/** Quotes a key for messages, truncating it and escaping unprintable and non-ASCII bytes. */
export function shownKey(key: string): string {
  const cut = key.length > shownMax ? `${key.slice(0, shownMax)}…` : key;
  const escaped = cut.replace(/[^ -~…]/g, (unit) => {
    return `\\x${unit.charCodeAt(0).toString(16).padStart(2, "0")}`;
  });
  return `"${escaped}"`;
}
