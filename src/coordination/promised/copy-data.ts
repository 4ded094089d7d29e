/**
 * Returns a deep copy that has the same JSON as `value` has now. A call that waits for its client
 * serializes its data later, when the caller may have changed it.
 *
 * What JSON cannot hold, such as a Map or a cycle, stays as it is, so that the call refuses it as usual.
 */
export function copyData(value: unknown, copies = new Map<object, unknown>()): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value);
  const tag = Object.prototype.toString.call(value);
  if (tag === "[object Date]") return new Date((value as Date).getTime());
  if (tag === "[object Uint8Array]") return new Uint8Array(value as Uint8Array);
  if (tag !== "[object Object]" && tag !== "[object Array]") return value;
  const copy: object = Array.isArray(value)
    ? new Array(value.length)
    : Object.create(Object.getPrototypeOf(value));
  copies.set(value, copy);
  const define = (key: string, field: unknown, enumerable: boolean): void => {
    Object.defineProperty(copy, key, { value: field, enumerable, configurable: true });
  };
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON !== "function") {
    for (const [key, field] of Object.entries(value)) define(key, copyData(field, copies), true);
    return copy;
  }
  // The method may read private fields, which a copy lacks.
  const json: unknown = toJSON.call(value);
  if (json === value) return copies.set(value, value).get(value);
  const copied = copyData(json, copies);
  define("toJSON", () => copied, false);
  return copy;
}
