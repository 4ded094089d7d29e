import { listPaths, readText } from "../tidy/checkout.ts";
import { type Block, blocksOf } from "./blocks.ts";

/** Lists the pages whose blocks are run or checked, sorted. The API reference has only fragments. */
export function listPages(): string[] {
  return listPaths().filter((path) =>
    /^(?:README|docs\/(?!api\/).+|deploy\/.+|packages\/[\w-]+\/README)\.md$/.test(path),
  );
}

/** Returns the runnable or checkable blocks of these pages, in order. */
export function readBlocks(pages: readonly string[]): Block[] {
  return pages.flatMap((page) => blocksOf(page, readText(page)));
}

/** Returns the programs that open the guides to jobs, records, schedules and locks. */
export function openingPrograms(): Block[] {
  return ["jobs", "records", "schedules", "locks-and-leaders"].map((name) => {
    const [block] = readBlocks([`docs/${name}.md`]);
    if (block?.language !== "js" || block.prints === undefined) {
      throw new Error(`docs/${name}.md must open with a \`js run\` block and its output`);
    }
    return block;
  });
}
