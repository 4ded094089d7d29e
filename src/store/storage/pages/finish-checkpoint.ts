import type { LogId } from "../../../base/ids.ts";
import type { LogStore } from "../../../raft/ports/log-store.ts";
import { replaceSmallFile } from "../small-file.ts";
import { checkPageFile, type FoundCheckpoint, type PageListing } from "./find-checkpoint.ts";
import type { PageContext } from "./page-context.ts";
import { rootName } from "./page-names.ts";
import { rewritePages, writingPages } from "./page-writer.ts";
import { readRootCopy } from "./root-copy.ts";
import { encodeRoot } from "./root-file.ts";

/**
 * Writes the missing root of a checkpoint that is ahead of the log, and resolves to whether there
 * was one. A start would otherwise serve older data, and delete the newer (rule: root-copies). A
 * file copy can leave such a checkpoint, and so can the crash of a member whose disk lags.
 *
 * @throws FileDamage if one of the checkpoint's files is missing or has another size
 */
export async function finishCheckpoint(
  context: PageContext,
  { root, pageFiles, highestNumber }: PageListing,
  log: LogStore["recovered"],
): Promise<boolean> {
  for (const number of pageFiles.filter((file) => file > (root?.number ?? 0)).reverse()) {
    const copy = await readRootCopy(context, number);
    if (copy === undefined) continue;
    if (reaches(log, copy.lastIncluded)) return false;
    for (const [file, bytes] of copy.files) await checkPageFile(context, file, bytes);
    // The writer may have been killed before it synced the copy.
    await rewritePages(context, number, 0, new Uint8Array(0));
    await writeRoot(context, { ...copy, number: highestNumber + 1 });
    return true;
  }
  return false;
}

function reaches({ base, last, termRuns }: LogStore["recovered"], { index, term }: LogId): boolean {
  if (index <= base.index) return true;
  const run = termRuns.filter((first) => first.index <= index).at(-1) ?? base;
  return index <= last.index && run.term === term;
}

/** Durably writes a root file. */
export function writeRoot(context: PageContext, root: FoundCheckpoint): Promise<void> {
  const { directory, fileSystem } = context;
  const [name, bytes] = [rootName(root), encodeRoot(root.files, [root.content])];
  return writingPages(`${directory}/${name}`, () => {
    return replaceSmallFile(fileSystem, directory, name, bytes);
  });
}
