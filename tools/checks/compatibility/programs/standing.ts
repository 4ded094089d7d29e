import { type Block, type Scene, scenesOf } from "../../readme/blocks.js";

/**
 * Those blocks of earlier pages that no present page has any more, with all that is run together with
 * them. What still stands word for word is run there, so it need not be run again; on which page and
 * in which line makes no difference to it.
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

/** Scenes, and every block that is only checked by itself. */
function unitsOf(blocks: readonly Block[]): Scene[] {
  const scenes = scenesOf(blocks);
  const run = new Set(scenes.flat());
  return [...scenes, ...blocks.filter((block) => !run.has(block)).map((block) => [block])];
}

const wordsOf = (unit: Scene): string =>
  JSON.stringify(unit.map(({ page: _page, line: _line, ...words }) => words));

/** The examples, by the names of their folders, of which a file is no longer what it was. */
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
