import { execFileSync } from "node:child_process";
import { findLastRelease } from "../../../faults/chaos/versions/old-build.ts";
import { ROOT } from "../../../harness/index.ts";

/** A change that breaks something in the last release's manual on purpose. */
export interface Break {
  /** What users gain from it. */
  readonly why: string;
  /** Names that no longer exist, as `names.test.ts` prints them. A name also stands for its members or flags. */
  readonly gone?: readonly string[];
  /** What users must change in a program, or what it prints now. The edited program must work. */
  readonly edits?: readonly Edit[];
  /** Programs that no edit can save: a block as `docs/jobs.md:12`, or a folder as `examples/bank`. */
  readonly dropped?: readonly string[];
}

/** Replaces every occurrence of `was`, which is a text or a pattern with the flag `g`. */
export interface Edit {
  /** A path at the release's commit. Without it, the edit applies to all files. */
  readonly file?: string;
  readonly was: string | RegExp;
  readonly now: string;
}

/** Texts by their path in the repository. */
export type Files = ReadonlyMap<string, string>;

/** The pages for users, and the examples. */
const manual = /^(?:README\.md|(?:docs\/(?!internals\/)|deploy\/).+\.md|examples\/.+)$/;

/** Reads the last release's manual from git. Returns `undefined` if this clone does not have the commit. */
export function readReleasedManual(): Files | undefined {
  const commit = findLastRelease();
  if (commit === undefined) return undefined;
  const git = (...args: string[]) => execFileSync("git", args, { cwd: ROOT, encoding: "utf8" });
  const paths = git("ls-tree", "-r", "-z", "--name-only", commit).split("\0");
  return new Map(
    paths
      .filter((path) => manual.test(path))
      .map((path) => [path, git("cat-file", "blob", `${commit}:${path}`)]),
  );
}

/**
 * Applies the edits of `breaks` in order.
 *
 * @throws Error if an edit changes nothing
 */
export function withEdits(files: Files, breaks: readonly Break[]): Files {
  const edited = new Map(files);
  for (const { file, was, now } of breaks.flatMap(({ edits = [] }) => edits)) {
    let hasChanged = false;
    for (const [path, text] of edited) {
      const changed = path === (file ?? path) ? text.replaceAll(was, now) : text;
      hasChanged ||= changed !== text;
      edited.set(path, changed);
    }
    if (!hasChanged) throw new Error(`breaks.ts: ${file ?? "the manual"} does not have ${was}`);
  }
  return edited;
}

/** Whether an entry of `gone` stands for `name`. */
export function covers(entry: string, name: string): boolean {
  return name.startsWith(entry) && /^(?:$|[ .{])/.test(name.slice(entry.length));
}
