/**
 * What a function of the caller's threw, without its text: that may repeat the secret which could not be
 * read, as the errors of `JSON.parse` do.
 */
export function nameOfThrown(error: unknown): string {
  if (!(error instanceof Error)) return `a ${typeof error}`;
  const { code } = error as { readonly code?: unknown };
  return typeof code === "string" && /^[A-Z][A-Z0-9_]{0,63}$/.test(code) ? code : error.name;
}

/** What kind of thing was given. A promise that nobody waits for must not end the process when it rejects. */
export function kindOfGiven(value: unknown): string {
  if (!(value instanceof Promise)) return value === null ? "null" : `a ${typeof value}`;
  value.catch(() => undefined);
  return "a promise";
}
