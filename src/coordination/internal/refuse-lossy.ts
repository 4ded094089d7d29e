/** A replacer that rejects the values that `JSON.stringify` would silently turn into something else. */
export function refuseLossy(this: Record<string, unknown>, name: string, value: unknown): unknown {
  // `value` has been through `toJSON` already.
  const given = this[name];
  const isHole = value === undefined && Array.isArray(this);
  const kind = isHole ? "undefined, in an array" : lossyKindOf(given, value);
  if (kind === undefined) return value;
  throw new TypeError(`${name === "" ? "it" : JSON.stringify(name)} is ${kind}`);
}

function lossyKindOf(given: unknown, value: unknown): string | undefined {
  if (typeof value === "number") return Number.isFinite(value) ? undefined : String(value);
  if (["function", "symbol", "bigint"].includes(typeof value)) return `a ${typeof value}`;
  if (typeof given !== "object" || given === null) return undefined;
  const tag = Object.prototype.toString.call(given).slice("[object ".length, -1);
  if (tag === "Date" && value === null) return "an invalid Date";
  // Built-in types other than these keep their contents where JSON does not look.
  const isPlain = tag === "Object" || tag === "Array" || given !== value;
  return isPlain && !ArrayBuffer.isView(given) ? undefined : `of type ${tag}`;
}
