import type { PageSource } from "../../../raft/ports/page-store.ts";
import { SNAPSHOT_NAMESPACE, type SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import type { Address } from "../../../store/kv/pages/address.ts";
import { branchCopyMark } from "../../../store/kv/pages/page-flush.ts";
import { CheckpointLosses } from "../../../store/kv/salvage/checkpoint-losses.ts";
import { findTrees, type StoreVersion } from "../../../store/kv/salvage/find-trees.ts";
import { StoredRoot } from "../../../store/kv/salvage/stored-root.ts";
import type { DamagedSource } from "../../../store/kv/salvage/stored-tree.ts";
import { SCRATCH_FILES_FROM } from "../../../store/storage/pages/scratch-pages.ts";
import { correctBit } from "../../../store/storage/repair/correct-bit.ts";
import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import type { SnapshotMeta } from "../../../wire/codec/snapshot-meta.ts";
import { runSteps } from "../../backup/format/offline-pages.ts";
import { readSnapshot } from "../../backup/format/read-snapshot.ts";
import type { RepairProgress } from "./repair-report.ts";

export interface RootContent {
  readonly meta: SnapshotMeta;
  /** The configuration and the other records that are not the store's. */
  readonly system: readonly SnapshotRecord[];
  readonly store: StoredRoot;
}

/** A checkpoint whose pages have all been read. */
export interface CheckedCheckpoint extends RootContent {
  readonly losses: CheckpointLosses;
  /** One finding for each file with damaged pages or values. */
  readonly damages: Parameters<DirectoryRepair["judgePages"]>[1];
}

/** Reads the stored and the scratch pages of a repair, and reports the bytes read as progress. */
export class RepairPages implements DamagedSource {
  readonly crc32: PageSource["crc32"];
  readonly repair: DirectoryRepair;
  readonly onProgress: ((progress: RepairProgress) => void) | undefined;
  /** The offset of a restored branch, by file. */
  readonly #restored = new Map<number, number>();
  #progress: RepairProgress | undefined;

  constructor(repair: DirectoryRepair, onProgress?: (progress: RepairProgress) => void) {
    this.crc32 = repair.pages.crc32;
    this.repair = repair;
    this.onProgress = onProgress;
  }

  /** Counts the following reads as progress of `step`, or of nothing. */
  begin(step?: string, total?: number): void {
    this.#progress = step === undefined ? undefined : { step, done: 0, total };
  }

  read(file: number, offset: number, target: Uint8Array): boolean {
    if (this.#progress !== undefined && this.onProgress !== undefined) {
      const { step, done, total } = this.#progress;
      this.#progress = { step, done: done + target.length, total };
      this.onProgress(this.#progress);
    }
    return this.#sourceOf(file).read(file, offset, target);
  }

  pathOf(file: number): string {
    return this.#sourceOf(file).pathOf(file);
  }

  #sourceOf(file: number): PageSource {
    return file < SCRATCH_FILES_FROM ? this.repair.pages : this.repair.scratch;
  }

  /** Takes a branch from its copy at the end of the file, or else undoes a flipped bit. */
  restoreBranch(address: Address): boolean {
    const { file, offset, length, crc } = address;
    const { pages } = this.repair;
    if (offset + length > (pages.sizes.get(file) ?? 0)) return false;
    const rest = this.#bytesOf(file, offset);
    const mark = branchCopyMark(address);
    const from = rest.lastIndexOf(mark) + mark.length;
    const hasCopy = (this.crc32(rest.subarray(from, from + length)) | 0) === crc;
    const bytes = Uint8Array.from(rest.subarray(hasCopy ? from : 0).subarray(0, length));
    if (!hasCopy && !correctBit(bytes, crc)) return false;
    pages.patch(file, offset, bytes);
    this.#restored.set(file, offset);
    return true;
  }

  /** Searches a whole page file for trees. */
  findTrees(file: number): StoreVersion {
    return findTrees(this, file, this.#bytesOf(file, 0));
  }

  #bytesOf(file: number, from: number): Buffer {
    const bytes = Buffer.alloc((this.repair.pages.sizes.get(file) ?? 0) - from);
    this.read(file, from, bytes);
    return bytes;
  }

  /** Reads all pages of a checkpoint. */
  async check(root: RootContent): Promise<CheckedCheckpoint> {
    const losses = new CheckpointLosses();
    this.begin("checking the pages", root.store.liveBytes);
    await runSteps(losses.check(this, root.store));
    const damages = [...losses.files].map(([file, { offset, count }]) => {
      const what = `${count === 1 ? "a page or value fails its" : `${count} pages or values fail their`} checksum`;
      return { file, offset, what, isLost: true };
    });
    for (const [file, offset] of this.#restored) {
      const what = "an inner page fails its checksum, but can be rebuilt";
      if (!losses.files.has(file)) damages.push({ file, offset, what, isLost: false });
    }
    return { ...root, losses, damages };
  }
}

/** @throws EngineError `DATA_CORRUPTION`, `VERSION_MISMATCH` */
export async function decodeRootContent(content: Uint8Array): Promise<RootContent> {
  const system: SnapshotRecord[] = [];
  const own: SnapshotRecord[] = [];
  let meta: SnapshotMeta | undefined;
  // With a single piece, no record is overwritten by a later one.
  for await (const part of readSnapshot([content])) {
    meta = part.meta;
    for (const record of part.records) {
      (record.key[0]! < SNAPSHOT_NAMESPACE.stateMachineFrom ? system : own).push(record);
    }
  }
  // `readSnapshot` has already thrown if the header was missing.
  return { meta: meta!, system, store: new StoredRoot(own) };
}
