import type { SnapshotLabel } from "@d-engine/core";
import type { CheckpointReader } from "@d-engine/core/internal";
import { findWrongKinds, wrongKind } from "../directory/file-kinds.js";
import { SNAPSHOT_FORMAT } from "../directory/identity-file.js";
import {
  checkPageFile,
  type FoundCheckpoint,
  listPageFiles,
  readRoot,
} from "../pages/find-checkpoint.js";
import type { PageContext } from "../pages/page-context.js";
import { pagesName, rootName } from "../pages/page-names.js";
import type { PageReader } from "../pages/page-reader.js";
import { asSnapshot } from "../pages/root-file.js";
import { type FileDamage, naming } from "../storage-errors.js";
import { collecting } from "./survey-root.js";

/** The state of the `pages` directory, as far as it shows without reading the pages. */
export interface CheckpointSurvey {
  /** `undefined` if a start would not look at a root. */
  readonly checkpoint: SurveyedCheckpoint | undefined;
  /** Paths of the wrong kind that the checkpoint does not need, or the directory itself. */
  readonly wrongKinds: readonly FileDamage[];
}

export interface SurveyedCheckpoint {
  /** Stands for the checkpoint in a `ReadableState`. */
  readonly label: SnapshotLabel;
  readonly rootPath: string;
  /** `undefined` if the root is damaged. */
  readonly root: FoundCheckpoint | undefined;
  /** Damage to the root and to its page files. */
  readonly damages: readonly FileDamage[];
  /** The page files that must not be opened, because they are not regular files. */
  readonly unusable: ReadonlySet<number>;
}

/** Verifies the root and the sizes of its files. `format` is `undefined` if the identity is lost. */
export async function surveyCheckpoint(
  context: PageContext,
  format: number | undefined,
): Promise<CheckpointSurvey> {
  const { directory, fileSystem } = context;
  const status = await naming("reading", directory, () => fileSystem.stat(directory));
  const misplaced = wrongKind(directory, status, "directory");
  if (misplaced !== undefined) return { checkpoint: undefined, wrongKinds: [misplaced] };
  const listing = await listPageFiles(context, () => undefined);
  const wrongKinds = await findWrongKinds(fileSystem, directory, listing.names, "file");
  const name = format === SNAPSHOT_FORMAT ? undefined : listing.root;
  if (name === undefined) return { checkpoint: undefined, wrongKinds };
  const damages: FileDamage[] = [];
  const root = await collecting(damages, () => readRoot(context, name));
  const unusable = new Set<number>();
  for (const [file, bytes] of root?.files ?? []) {
    await collecting(damages, () => checkPageFile(context, file, bytes));
    if (wrongKinds.some(({ path }) => path === `${directory}/${pagesName(file)}`))
      unusable.add(file);
  }
  const rootPath = `${directory}/${rootName(name)}`;
  const { label } = asSnapshot(rootPath, name.lastIncluded, root?.content ?? new Uint8Array(0));
  return {
    checkpoint: { label, rootPath, root, damages, unusable },
    wrongKinds: wrongKinds.filter(({ path }) => !damages.some((other) => other.path === path)),
  };
}

/** Returns read access to a checkpoint whose root is intact. */
export function checkpointReader(
  { crc32 }: PageContext,
  reader: PageReader,
  { rootPath, unusable }: SurveyedCheckpoint,
  { lastIncluded, content }: FoundCheckpoint,
): CheckpointReader {
  return {
    crc32,
    newest: lastIncluded,
    pathOf: (file) => reader.pathOf(file),
    read(file, offset, target) {
      if (unusable.has(file)) return false;
      reader.read(file, offset, target);
      return true;
    },
    openRoot: async () => asSnapshot(rootPath, lastIncluded, content),
  };
}
