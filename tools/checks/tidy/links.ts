import { posix } from "node:path";
import { lineAt, type Violation } from "./source.ts";

/** The files that a page may link to. Paths are relative to the root. */
export interface LinkTargets {
  exists(path: string): boolean;
  readText(path: string): string;
}

const codeBlock = /^```.*?^```$/gms;

/** Finds relative links in a Markdown file that lead to a missing file or heading. */
export function findDeadLinks(path: string, text: string, targets: LinkTargets): Violation[] {
  const prose = text.replace(codeBlock, (block) => block.replace(/[^\n]/g, " "));
  const isAlive = (file: string, anchor: string | undefined): boolean => {
    const target = file === "" ? path : posix.join(posix.dirname(path), file);
    if (target.startsWith("../") || !(target === path || targets.exists(target))) return false;
    if (anchor === undefined || !target.endsWith(".md")) return true;
    return anchorsOf(target === path ? text : targets.readText(target)).has(anchor);
  };
  return [...prose.matchAll(/\]\((?!https?:|mailto:)(([^)#\s]*)(?:#([^)]*))?)\)/g)]
    .filter(([, , file = "", anchor]) => !isAlive(file, anchor))
    .map(({ 1: link, index }) => ({
      path,
      line: lineAt(text, index),
      message: `dead link to ${link}`,
    }));
}

/** Returns the anchors that GitHub gives to a page's headings. Repeated ones get a number. */
function anchorsOf(text: string): Set<string> {
  const anchors = new Set<string>();
  for (const [, heading = ""] of text.replace(codeBlock, "").matchAll(/^#+ (.*)$/gm)) {
    const slug = heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-");
    let anchor = slug;
    for (let count = 1; anchors.has(anchor); count++) anchor = `${slug}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}
