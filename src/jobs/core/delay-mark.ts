/*
 * The index key of a delayed job ends with a character that says whether the job backs off. Scans
 * therefore need no records. A second index would count faster, but older workers would neither write
 * nor delete its keys. To them, the mark is just part of a unique key.
 */
const marks = { backoff: "_", planned: "." };

export function delayMark(isBackoff: boolean): string {
  return isBackoff ? marks.backoff : marks.planned;
}

/** Returns `undefined` for a key of 0.4.0 or earlier, which ends with a letter or digit. */
export function isMarkedBackoff(key: string): boolean | undefined {
  if (key.endsWith(marks.backoff)) return true;
  return key.endsWith(marks.planned) ? false : undefined;
}
