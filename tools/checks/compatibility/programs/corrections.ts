/**
 * A text that a released page or test expects, and that is another one since then on purpose: a wrong
 * result was corrected, say. Programs themselves are never changed: what users wrote keeps working.
 */
export interface Correction {
  /** Below `released`, as in `0.1.0/docs/recipes.md`. */
  readonly file: string;
  /** Stands once in that file: in a `text` block of a page, or in a test of the examples. */
  readonly was: string;
  readonly now: string;
  /** What was wrong, for who reads this years later. */
  readonly why: string;
}

/** Everything that programs of a release are told differently today. */
export const corrections: readonly Correction[] = [
  {
    file: "0.1.0/docs/consistency.md",
    was: "lease fails: CLUSTER_UNAVAILABLE\nlinearizable fails: CLUSTER_UNAVAILABLE",
    now: "lease fails: CONNECTION_TIMEOUT\nlinearizable fails: CONNECTION_TIMEOUT",
    why:
      "A simulated client that was cut off was told another code than one over a real network, which gets " +
      "that of its last attempt.",
  },
];

/**
 * The file as it would have been with what is known today.
 *
 * @throws Error when a correction does not fit, or changes a program instead of what it prints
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
  throw new Error(`${file}: only what is expected may be corrected, never the program`);
}

/** The part of a file that stays as it was released. */
function programsIn(file: string, text: string): string {
  if (file.endsWith(".test.ts")) return "";
  return file.endsWith(".md") ? text.replace(/^```text\n.*?^```$/gms, "") : text;
}
