/** A deliberate bug, defined as a text replacement in one source file. */
export interface Mutation {
  /** A stable, unique name for `--only`. */
  readonly name: string;
  /** The guarantee that the bug breaks. */
  readonly breaks: string;
  /** Relative to the root of the checkout. */
  readonly file: string;
  /** Must occur exactly once in `file`, so that changing the code forces an update here. */
  readonly find: string;
  readonly replace: string;
  /** vitest path filters. At least one of these tests must fail. */
  readonly tests: readonly string[];
}

/** Returns `source` with the bug applied. Throws unless `find` occurs exactly once. */
export function applyMutation(source: string, { name, file, find, replace }: Mutation): string {
  const parts = source.split(find);
  if (parts.length !== 2) {
    throw new Error(
      `${name}: the text to replace occurs ${parts.length - 1} times in ${file}, expected ` +
        "once; update the mutation in tools/faults/mutate",
    );
  }
  return parts.join(replace);
}
