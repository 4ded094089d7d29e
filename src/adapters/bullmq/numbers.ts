/**
 * Converts a number that was given as text, as it comes from `process.env`. Redis receives every
 * argument as text, so programs rely on that. Any other value is returned as it is.
 */
export function numberOf<Value extends number | undefined>(value: Value): Value {
  const given: unknown = value;
  const number = typeof given === "string" && given.trim() !== "" ? Number(given) : Number.NaN;
  return Number.isNaN(number) ? value : (number as Value);
}
