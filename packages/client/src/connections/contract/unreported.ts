/**
 * Returns `undefined` for a field that common-contract servers do not report. It is cast to the
 * field's type so that existing programs still compile; the field's docs mention the exception.
 */
export function unreported<Value>(): Value {
  return undefined as Value;
}
