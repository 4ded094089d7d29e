const UNIT_MS = new Map([
  ["ms", 1],
  ["s", 1_000],
  ["m", 60_000],
  ["h", 3_600_000],
  ["d", 86_400_000],
]);

/** The accepted forms, for error messages. */
export const DURATION_EXAMPLES = "500ms, 30s, 5m, 2h or 1d";

/** Parses a whole number with a unit into milliseconds. Returns `undefined` for any other text. */
export function durationMsOf(text: string): number | undefined {
  const [, digits, unit = ""] = /^(\d+)([a-z]+)$/.exec(text) ?? [];
  const ms = Number(digits) * (UNIT_MS.get(unit) ?? Number.NaN);
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** Whether the setting with this name is a number of milliseconds. */
export function isDuration(name: string): boolean {
  return name.endsWith("Ms");
}
