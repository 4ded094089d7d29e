import { type Block, type Scene, scenesOf } from "../../readme/blocks.js";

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
      known.add(words); // once for all releases that have it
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
  JSON.stringify(unit.map(({ page: _page, line: _line, ...words }) => words));

/** Returns the folder names of the examples that have a changed or missing file. */
export function changedExamples(
  earlier: ReadonlyMap<string, string>,
  presentText: (path: string) => string | undefined,
): string[] {
  const changed = [...earlier].flatMap(([path, text]) => {
    const name = /^examples\/([^/]+)\//.exec(path)?.[1];
    return name === undefined || presentText(path) === text ? [] : [name];
  });
  return [...new Set(changed)];
}
