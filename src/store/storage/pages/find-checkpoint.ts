import { checkDirectory, pathDamage, refuseWrongKind } from "../directory/file-kinds.ts";
import { readFully } from "../snapshots/read-pieces.ts";
import { naming } from "../storage-errors.ts";
import type { PageContext } from "./page-context.ts";
import { pagesName, parsePageFileName, type RootName, rootName } from "./page-names.ts";
import { decodeRoot, type RootFile } from "./root-file.ts";

/** The names in a `pages` directory. */
export interface PageListing {
  readonly exists: boolean;
  /** The newest root. */
  readonly root: RootName | undefined;
  /** The names of all files that are ours. */
  readonly names: readonly string[];
  /** The numbers of the page files, in ascending order. */
  readonly pageFiles: readonly number[];
  readonly highestNumber: number;
}

/** A checkpoint whose root is intact. */
export interface FoundCheckpoint extends RootName, RootFile {}

/** Lists the directory, and changes nothing. */
export async function listPageFiles(
  { directory, fileSystem }: PageContext,
  onNotice: (notice: string) => void,
): Promise<PageListing> {
  const exists = await checkDirectory(fileSystem, directory);
  const all = exists ? await naming("reading", directory, () => fileSystem.readdir(directory)) : [];
  const names: string[] = [];
  const pageFiles: number[] = [];
  let root: RootName | undefined;
  let highestNumber = 0;
  for (const name of [...all].sort()) {
    const parsed = parsePageFileName(name);
    if (parsed.kind === "foreign") {
      onNotice(`${directory}/${name} is not a page file; ignored`);
      continue;
    }
    names.push(name);
    if (parsed.kind !== "temporary") highestNumber = parsed.number;
    if (parsed.kind === "root") root = parsed;
    if (parsed.kind === "pages") pageFiles.push(parsed.number);
  }
  return { exists, root, names, pageFiles, highestNumber };
}

/** Reads and verifies a root, after `correct` has seen its bytes. @throws FileDamage */
export async function readRoot(
  context: PageContext,
  name: RootName,
  correct?: (bytes: Uint8Array) => void,
): Promise<FoundCheckpoint> {
  const { directory, fileSystem } = context;
  const path = `${directory}/${rootName(name)}`;
  return await naming("reading", path, async () => {
    const status = await fileSystem.stat(path);
    refuseWrongKind(path, status, "file");
    const file = await fileSystem.open(path, { access: "read", durable: false });
    try {
      const bytes = await readFully(file, 0, status?.bytes ?? 0);
      correct?.(bytes);
      const root = decodeRoot(path, bytes);
      return { number: name.number, lastIncluded: name.lastIncluded, ...root };
    } finally {
      await file.close();
    }
  });
}

/** Checks that a page file exists and has the size that the root gives. @throws FileDamage */
export async function checkPageFile(
  { directory, fileSystem }: PageContext,
  number: number,
  bytes: number,
): Promise<void> {
  const path = `${directory}/${pagesName(number)}`;
  const status = await naming("reading", path, () => fileSystem.stat(path));
  if (status === undefined) throw pathDamage(path, "it is missing");
  refuseWrongKind(path, status, "file");
  if (status.bytes !== bytes) throw pathDamage(path, `it has ${status.bytes} bytes, not ${bytes}`);
}
