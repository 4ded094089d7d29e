/**
 * Returns `undefined` for a field that upstream d-engine servers do not report. The result is cast
 * to the field's type so that existing programs still compile; the field's docs mention the
 * exception.
 */
export function unreported<Value>(): Value {
  return undefined as Value;
}
