import { execFileSync } from "node:child_process";
import type { Files } from "../frozen-files.ts";

/** The pages whose blocks are run or checked, as in `tools/checks/readme/pages.ts`. */
const pages = /^(?:README|docs\/(?!api\/).+|deploy\/.+|packages\/[\w-]+\/README)\.md$/;
/** Helpers that the tests of the examples import from elsewhere in the repository. */
const helpers = /from "\.\.\/(packages\/[\w./-]+)\.js"/g;

/** Blanks a page's prose, keeping each code block on its original lines. */
function onlyBlocks(markdown: string): string {
  let isInside = false;
  const lines = markdown.split("\n").map((line) => {
    const isFence = line.startsWith("```");
    const isKept = isInside || isFence;
    if (isFence) isInside = !isInside;
    return isKept ? line : "";
  });
  return `${lines.join("\n").trimEnd()}\n`;
}

/**
 * Returns a commit's published programs: the blocks of its pages, and its examples with their
 * tests. Each path ends in `.txt`, so that no compiler, linter, test runner or link check mistakes
 * these files for current ones.
 */
export function freezePrograms(root: string, revision: string): Files {
  const git = (...args: string[]): string =>
    execFileSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: 64 * 1024 * 1024 });
  const found = new Map<string, string>();
  for (const path of git("ls-tree", "-r", "--name-only", revision).split("\n")) {
    if (!pages.test(path) && !path.startsWith("examples/")) continue;
    const text = git("show", `${revision}:${path}`);
    const kept = pages.test(path) ? onlyBlocks(text) : text;
    if (kept.trim() !== "") found.set(path, kept);
  }
  for (const text of [...found.values()]) {
    for (const [, helper] of text.matchAll(helpers)) {
      const code = git("show", `${revision}:${helper}.ts`);
      // A helper that imports the product's sources cannot run here. `run-example.ts` replaces it.
      if (!code.includes('from "../')) found.set(`${helper}.ts`, code);
    }
  }
  return new Map([...found].map(([path, text]) => [`${path}.txt`, Buffer.from(text)]));
}
