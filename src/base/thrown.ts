/**
 * Names an error thrown by a caller's function, without its message. The message could quote the
 * secret that failed to parse, as `JSON.parse` errors do.
 */
export function nameOfThrown(error: unknown): string {
  if (!(error instanceof Error)) return `a ${typeof error}`;
  const { code } = error as { readonly code?: unknown };
  return typeof code === "string" && /^[A-Z][A-Z0-9_]{0,63}$/.test(code) ? code : error.name;
}

/** Describes a value's type. Handles a promise's rejection, so it cannot crash the process. */
export function kindOfGiven(value: unknown): string {
  if (!(value instanceof Promise)) return value === null ? "null" : `a ${typeof value}`;
  value.catch(() => undefined);
  return "a promise";
}
