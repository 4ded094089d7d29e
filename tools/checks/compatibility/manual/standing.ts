import { type Block, type Scene, scenesOf } from "../../readme/blocks.ts";
import { sourceFile } from "../../tidy/source.ts";

/**
 * Returns the released blocks that no current page has, together with the rest of their scenes.
 * Unchanged blocks are already run from the current pages, even if they have moved.
 */
export function goneFrom(present: readonly Block[], earlier: readonly Block[]): Block[] {
  const known = new Set(unitsOf(present).map(wordsOf));
  return unitsOf(earlier)
    .filter((unit) => {
      const words = wordsOf(unit);
      const isNew = !known.has(words);
      known.add(words);
      return isNew;
    })
    .flat();
}

/** Groups blocks into scenes. A block that is only checked forms its own group. */
function unitsOf(blocks: readonly Block[]): Scene[] {
  const scenes = scenesOf(blocks);
  const run = new Set(scenes.flat());
  return [...scenes, ...blocks.filter((block) => !run.has(block)).map((block) => [block])];
}

const wordsOf = (unit: Scene): string =>
  JSON.stringify(
    unit.map(({ page: _page, line: _line, code, ...words }) => {
      return { ...words, code: essenceOf(code, words.language) };
    }),
  );

/** Drops what cannot change how a program runs: comments, empty lines and the order of imports. */
function essenceOf(text: string, language: string): string {
  if (!/^m?[jt]s$/.test(language)) return text;
  const { comments } = sourceFile("", text);
  const lines = text
    .replace(/\S/g, (char, at) => (comments[at] === char ? " " : char))
    .split("\n")
    .map((line) => line.trimEnd())
    .filter((line) => line !== "");
  const isImport = (line: string) => /^import .* from ".*";$/.test(line);
  return [...lines.filter(isImport).sort(), ...lines.filter((line) => !isImport(line))].join("\n");
}

/** Returns the folder names of the examples that have a changed or missing file. */
export function changedExamples(
  earlier: ReadonlyMap<string, string>,
  presentText: (path: string) => string | undefined,
): string[] {
  const changed = [...earlier].flatMap(([path, text]) => {
    const name = /^examples\/([^/]+)\//.exec(path)?.[1];
    const [present, language] = [presentText(path), path.slice(path.lastIndexOf(".") + 1)];
    const isSame =
      present !== undefined && essenceOf(present, language) === essenceOf(text, language);
    return name === undefined || isSame ? [] : [name];
  });
  return [...new Set(changed)];
}
