import { isEngineError } from "../../../base/errors.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { CheckpointLosses } from "../../../store/kv/salvage/checkpoint-losses.ts";
import { type StoreVersion, storeVersion } from "../../../store/kv/salvage/find-trees.ts";
import { KeyLosses } from "../../../store/kv/salvage/key-losses.ts";
import { StoreSalvage } from "../../../store/kv/salvage/store-salvage.ts";
import type { StoredRoot } from "../../../store/kv/salvage/stored-root.ts";
import { SCRATCH_FILES_FROM } from "../../../store/storage/pages/scratch-pages.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import { encodeSnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../../wire/codec/snapshot-records.ts";
import { runSteps } from "../../backup/format/offline-pages.ts";
import { flushPages, Spiller } from "../../node/driver/checkpoints/flush-pages.ts";
import { decodeRootContent, type RepairPages, type RootContent } from "./repair-pages.ts";
import type { AffectedData, AffectedKeys } from "./repair-report.ts";

export interface DamagedCheckpoint extends Omit<RootContent, "store"> {
  /** `undefined` if the root is lost. */
  readonly store: StoredRoot | undefined;
  readonly losses: CheckpointLosses;
}

/**
 * Makes the best version of a damaged checkpoint the checkpoint of the scratch pages. `older` is an
 * earlier state that may have writes which no page file has.
 */
export async function salvagePages(
  pages: RepairPages,
  { meta, system, store, losses }: DamagedCheckpoint,
  older: KvStateMachine | undefined,
): Promise<StoreSalvage> {
  const { scratch, pages: stored } = pages.repair;
  const salvage = new StoreSalvage(pages, store, losses);
  const { forest } = salvage;
  const flushed = older && (await flushPages(scratch, (file) => older.paged.flush(file)));
  pages.begin("searching older pages");
  const version =
    older && storeVersion(pages, older.revision, (name) => older.paged.forest.trees[name].root);
  await fillHoles(pages, salvage, version);
  pages.begin("joining the readable pages");
  const spiller = new Spiller(scratch, forest.space.pager.pins, true);
  const steps = salvage.build([...stored.sizes.keys(), ...(flushed?.files ?? [])]);
  await runSteps(steps, { spiller, pages: forest });
  const root = salvage.finish(meta.lastIncluded.index, (store ?? older)?.auth);
  const { files } = await flushPages(scratch, (file) => forest.flush(file));
  const records = [...system, ...root.next(Number.POSITIVE_INFINITY)];
  const content = [encodeSnapshotMeta(meta), encodeSnapshotRecords(records)];
  await scratch.publish(
    meta.lastIncluded,
    files.filter((file) => file >= SCRATCH_FILES_FROM),
    content,
  );
  return salvage;
}

/** Offers the versions in the files, and `loaded` among them, from the newest to the oldest. */
async function fillHoles(
  pages: RepairPages,
  salvage: StoreSalvage,
  loaded: StoreVersion | undefined,
): Promise<void> {
  let waiting = loaded;
  for (const file of pages.repair.pages.numbers) {
    if (!salvage.wants(file)) continue;
    const rooted = await rootedVersion(pages, file);
    const version = rooted ?? pages.findTrees(file);
    if (waiting !== undefined && version.revision > 0 && waiting.revision > version.revision) {
      await runSteps(salvage.fill(waiting, 0));
      waiting = undefined;
    }
    await runSteps(salvage.fill(version, file));
    if (rooted && salvage.lacksBranchOf(file))
      await runSteps(salvage.fill(pages.findTrees(file), file));
  }
  if (waiting !== undefined) await runSteps(salvage.fill(waiting, 0));
}

async function rootedVersion(pages: RepairPages, file: number): Promise<StoreVersion | undefined> {
  const root = await pages.repair.pages.rootIn(file);
  try {
    const store = root && (await decodeRootContent(root.content)).store;
    return store && storeVersion(pages, store.revision, (name) => store.top(name));
  } catch (error) {
    // The file is then searched like one without a root.
    if (isEngineError(error, "DATA_CORRUPTION")) return undefined;
    throw error;
  }
}

/** Describes the losses of a salvage, or without one, the content of the damaged pages. */
export function affectedData(damage: CheckpointLosses, salvage?: StoreSalvage): AffectedData {
  const { damagedTrees, holes } = damage;
  const losses = salvage?.losses ?? new KeyLosses();
  if (salvage === undefined) for (const hole of holes.records) losses.addMissing(hole, hole.cells);
  const items = losses.listed.map(
    (lost): AffectedKeys =>
      lost.kind === "range" ? withBytes(lost) : { kind: lost.kind, key: stringToKey(lost.key) },
  );
  return {
    keys: losses.keys,
    items,
    hasHistory: damagedTrees.has("events"),
    hasLeaseData: [...damagedTrees].some((tree) => tree !== "records" && tree !== "events"),
    ...(losses.older.length > 0 && { older: losses.older.map(withBytes) }),
  };
}

function withBytes<Range extends { from: string; to: string }>({ from, to, ...others }: Range) {
  const isOpen = to.charCodeAt(0) > 0xff;
  return { ...others, from: stringToKey(from), to: isOpen ? undefined : stringToKey(to) };
}
