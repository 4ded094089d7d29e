import { refuseArgument } from "./arguments/checks.ts";
import { checkNoOptions } from "./arguments/no-options.ts";
import { shownArgument } from "./arguments/shown-argument.ts";
import { toText } from "./to-bytes.ts";

/** `Value` with every `Uint8Array` in it replaced by a string. */
export type AsText<Value> = Value extends Uint8Array
  ? string
  : Value extends object
    ? { readonly [Field in keyof Value]: AsText<Value[Field]> }
    : Value;

/**
 * Returns a copy of a result with its keys and values decoded as UTF-8. It accepts the results of
 * `scanPrefix`, `range`, `getMulti` and transactions, watch batches, and any part of them.
 *
 * @throws EngineError `INVALID_REQUEST` if a key or value is not valid UTF-8
 * @example
 * const { entries } = asText(await client.scanPrefix("config/"));
 * for (const { key, value } of entries) console.log(`${key} = ${value}`);
 * for await (const batch of client.watch({ prefix: "config/" })) console.log(asText(batch).events);
 */
export function asText<Value extends object | undefined>(
  result: Value,
  ...extra: []
): AsText<Value> {
  checkNoOptions("asText", extra);
  const isResult =
    typeof result === "object" &&
    !("then" in Object(result) || Symbol.asyncIterator in Object(result));
  if (result !== undefined && !isResult) {
    refuseArgument("asText", "result", "an awaited result or a watch batch", shownArgument(result));
  }
  return decoded(result, "the value") as AsText<Value>;
}

function decoded(value: unknown, what: string): unknown {
  if (value instanceof Uint8Array) return toText(value, what);
  if (Array.isArray(value)) return value.map((item) => decoded(item, what));
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).map(([name, field]) => [
    name,
    decoded(field, `the ${name}`),
  ]);
  return Object.fromEntries(fields);
}
