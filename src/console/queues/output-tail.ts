/* The page runs this code too, so it may import only types. */
import type { OutputEntry } from "../queue-types.ts";

const entriesMax = 10_000;
const charsMax = 200_000;

/** Returns the end of a job's output: as much as one response carries and the page keeps. */
export function outputTail(entries: readonly OutputEntry[]): OutputEntry[] {
  let [start, chars] = [entries.length, 0];
  while (start > 0 && entries.length - start < entriesMax) {
    chars += charsOf(entries[start - 1]!);
    if (chars > charsMax) break;
    start -= 1;
  }
  return entries.slice(start);
}

export function charsOf(entry: OutputEntry): number {
  return "text" in entry ? entry.text.length : 0;
}
