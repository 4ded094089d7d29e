const shownMax = 60;

/**
 * Formats an argument for an error message. Strings are quoted to distinguish `"10"` from `10`, and
 * objects are shown only by type.
 * @internal
 */
export function shownArgument(value: unknown): string {
  if (typeof value === "string") {
    const text = value.length > shownMax ? `${value.slice(0, shownMax)}…` : value;
    return JSON.stringify(text);
  }
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return String(value);
  if (Array.isArray(value)) return "an array";
  const name: unknown = value.constructor?.name;
  if (typeof name !== "string" || name === "Object" || name === "") return "an object";
  return `${/^[aeiou]/i.test(name) ? "an" : "a"} ${name}`;
}
