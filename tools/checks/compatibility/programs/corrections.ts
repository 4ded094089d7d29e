/**
 * A deliberate change to the output that a released page or test expects, such as a corrected
 * result. Programs themselves are never changed, because users' code must keep working.
 */
export interface Correction {
  /** Relative to `released`, as in `0.1.0/docs/recipes.md`. */
  readonly file: string;
  /** Must occur once in the file, in a page's `text` block or in an example's test. */
  readonly was: string;
  readonly now: string;
  /** The reason for the change. */
  readonly why: string;
}

/** All outputs of released programs that have changed since. */
export const corrections: readonly Correction[] = [
  {
    file: "0.1.0/docs/consistency.md",
    was: "lease fails: CLUSTER_UNAVAILABLE\nlinearizable fails: CLUSTER_UNAVAILABLE",
    now: "lease fails: CONNECTION_TIMEOUT\nlinearizable fails: CONNECTION_TIMEOUT",
    why:
      "A simulated client that was cut off got a different code than a client on a real network, " +
      "which reports the error of its last attempt.",
  },
];

/**
 * Applies the corrections for a file to its text.
 *
 * @throws Error if a correction does not match, or changes a program instead of its output
 */
export function correct(file: string, text: string, all: readonly Correction[]): string {
  let corrected = text;
  for (const { was, now } of all.filter((correction) => correction.file === file)) {
    const parts = corrected.split(was);
    if (parts.length !== 2) {
      throw new Error(`${file} has ${JSON.stringify(was)} ${parts.length - 1} times, not once`);
    }
    corrected = parts.join(now);
  }
  if (programsIn(file, corrected) === programsIn(file, text)) return corrected;
  throw new Error(`${file}: only expected output may be corrected, never the program`);
}

/** Returns the parts of a file that corrections must not change. */
function programsIn(file: string, text: string): string {
  if (file.endsWith(".test.ts")) return "";
  return file.endsWith(".md") ? text.replace(/^```text\n.*?^```$/gms, "") : text;
}
