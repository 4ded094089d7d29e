import { findDeadLinks, type LinkTargets } from "./links.ts";
import { lineAt, type Violation } from "./source.ts";

/** Matches `docs/PAGE.md`, with an anchor or with `'Heading' in` before it. */
const citation = /(?:'([^'\n]+)' in )?\b(docs\/[\w/-]+\.md)(#[\w-]+)?/g;

/** Finds places where a message or comment cites a page or heading that does not exist. */
export function findDeadCitations(path: string, text: string, targets: LinkTargets): Violation[] {
  return [...text.matchAll(citation)].flatMap(({ 1: heading, 2: page, 3: anchor, index }) => {
    const named = heading && `#${heading.toLowerCase().replaceAll(" ", "-")}`;
    const link = `${page}${anchor ?? named ?? ""}`;
    if (findDeadLinks("README.md", `[](${link})`, targets).length === 0) return [];
    return [{ path, line: lineAt(text, index), message: `cites ${link}, which does not exist` }];
  });
}

/** The versions of the project. */
export interface Versions {
  readonly old: readonly string[];
  readonly version: string;
}

/** Finds mentions of an earlier release, by its number or as "before" the current version. */
export function findOldVersions(path: string, text: string, versions: Versions): Violation[] {
  const mention = /(?:\b(before|older\s+than)\s+)?(?<![\d./])(\d+\.\d+\.\d+)(?![\w-]|\.\w)/gi;
  return [...text.matchAll(mention)]
    .filter(({ 1: before, 2: named = "" }) =>
      named === versions.version ? before !== undefined : versions.old.includes(named),
    )
    .map((match) => ({
      path,
      line: lineAt(text, match.index),
      message: `"${match[0]}" belongs in CHANGELOG.md or docs/reference/older-versions.md`,
    }));
}
