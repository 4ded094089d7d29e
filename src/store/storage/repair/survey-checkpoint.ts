import { crc32 } from "node:zlib";
import type { LogId } from "../../../base/ids.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import { findWrongKinds, wrongKind } from "../directory/file-kinds.ts";
import { SNAPSHOT_FORMAT } from "../directory/identity-file.ts";
import {
  checkPageFile,
  type FoundCheckpoint,
  listPageFiles,
  readRoot,
} from "../pages/find-checkpoint.ts";
import type { PageContext } from "../pages/page-context.ts";
import { rootName } from "../pages/page-names.ts";
import { asSnapshot } from "../pages/root-file.ts";
import { type FileDamage, naming } from "../storage-errors.ts";
import type { StoredPages } from "./stored-pages.ts";
import { collecting } from "./survey-root.ts";

/** The state of the `pages` directory, as far as it shows without reading the pages. */
export interface CheckpointSurvey {
  /** `undefined` if a start would not look at a root. */
  readonly checkpoint: SurveyedCheckpoint | undefined;
  /** The newest checkpoints that other roots and copies of roots describe, oldest first. */
  readonly others: readonly SurveyedCheckpoint[];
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
  /** Whether no page is known to be lost. Not all damage loses one. */
  readonly isWhole: boolean;
  /** The page files that are missing, or are not regular files. */
  readonly unusable: ReadonlySet<number>;
}

/** Bounds the memory for roots. Still older ones only fill holes, and are read when needed. */
const othersMax = 32;

/** Verifies the roots and the sizes of their files. `format` is `undefined` if the identity is lost. */
export async function surveyCheckpoint(
  context: PageContext,
  stored: StoredPages,
  format: number | undefined,
): Promise<CheckpointSurvey> {
  const { directory, fileSystem } = context;
  const status = await naming("reading", directory, () => fileSystem.stat(directory));
  const misplaced = wrongKind(directory, status, "directory");
  const none = { checkpoint: undefined, others: [] };
  if (misplaced !== undefined) return { ...none, wrongKinds: [misplaced] };
  const listing = await listPageFiles(context, () => undefined);
  const wrongKinds = await findWrongKinds(fileSystem, directory, listing.names, "file");
  if (format === SNAPSHOT_FORMAT) return { ...none, wrongKinds };
  await stored.add(listing);
  const survey = async (rootPath: string, last: LogId, read: () => Promise<FoundCheckpoint>) => {
    const damages: FileDamage[] = [];
    const root = await collecting(damages, read);
    const unusable = new Set<number>();
    for (const [file, bytes] of root?.files ?? []) {
      if (stored.sizes.get(file) === bytes) continue;
      if (!stored.sizes.has(file)) unusable.add(file);
      await collecting(damages, () => checkPageFile(context, file, bytes));
    }
    const { label } = asSnapshot(rootPath, last, root?.content ?? new Uint8Array(0));
    return { label, rootPath, root, damages, unusable, isWhole: damages.length === 0 };
  };
  const name = listing.root;
  const checkpoint =
    name &&
    (await survey(`${directory}/${rootName(name)}`, name.lastIncluded, () =>
      readRoot(context, name),
    ));
  const others: SurveyedCheckpoint[] = [];
  const seen = new Set([checkpoint?.root && crc32(checkpoint.root.content)]);
  for (const number of stored.numbers) {
    const root = others.length < othersMax ? await stored.rootIn(number) : undefined;
    if (root === undefined || seen.has(crc32(root.content))) continue;
    seen.add(crc32(root.content));
    others.unshift(await survey(stored.pathOf(number), root.lastIncluded, async () => root));
  }
  const isReported = ({ path }: FileDamage) => checkpoint?.damages.some((one) => one.path === path);
  return { checkpoint, others, wrongKinds: wrongKinds.filter((damage) => !isReported(damage)) };
}
