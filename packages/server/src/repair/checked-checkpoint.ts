import { readSnapshot, runSteps } from "@d-engine/backup";
import { encodeSnapshotMeta, encodeSnapshotRecords, type SnapshotMeta } from "@d-engine/codec";
import { SNAPSHOT_NAMESPACE, type SnapshotRecord } from "@d-engine/core";
import type { CheckpointReader, PageStore } from "@d-engine/core/internal";
import { CheckpointLosses, ReplayGuard, StoredRoot, StoreSalvage } from "@d-engine/kv/internal";
import { flushPages, Spiller } from "@d-engine/node/internal";
import type { AffectedData, AffectedKeys } from "./repair-report.js";

interface RootContent {
  readonly meta: SnapshotMeta;
  /** The configuration and the other records that are not the store's. */
  readonly system: readonly SnapshotRecord[];
  readonly store: StoredRoot;
}

/** A checkpoint whose pages have all been read. */
export class CheckedCheckpoint {
  readonly #pages: CheckpointReader;
  readonly #root: RootContent;
  readonly #losses: CheckpointLosses;
  #guard: ReplayGuard | undefined;

  private constructor(pages: CheckpointReader, root: RootContent) {
    this.#pages = pages;
    this.#root = root;
    this.#losses = new CheckpointLosses(pages, root.store);
  }

  /** @throws EngineError `DATA_CORRUPTION` if the root cannot be decoded, or an I/O error */
  static async check(pages: CheckpointReader): Promise<CheckedCheckpoint> {
    const checked = new CheckedCheckpoint(pages, await readRoot(pages));
    await runSteps(checked.#losses.check());
    return checked;
  }

  /** One finding for each file with damaged pages or values. */
  get damages(): readonly { path: string; offset: number; what: string }[] {
    return [...this.#losses.files].map(([file, { offset, count }]) => ({
      path: this.#pages.pathOf(file),
      offset,
      what: `${count === 1 ? "a page or value fails its" : `${count} pages or values fail their`} checksum`,
    }));
  }

  get affected(): AffectedData {
    const { keys, listed, damagedTrees } = this.#losses;
    const items = listed.map((lost): AffectedKeys => {
      if (lost.kind !== "range") return { kind: lost.kind, key: bytesOf(lost.key) };
      const to = lost.to === undefined ? undefined : bytesOf(lost.to);
      return { kind: "range", from: bytesOf(lost.from), to, keys: lost.keys };
    });
    const hasLeaseData = [...damagedTrees].some((tree) => tree !== "records" && tree !== "events");
    return { keys, items, hasHistory: damagedTrees.has("events"), hasLeaseData };
  }

  /** Makes what can be read the checkpoint of `scratch`. Repeating it does nothing. */
  async salvageInto(scratch: PageStore): Promise<ReplayGuard> {
    if (this.#guard !== undefined) return this.#guard;
    const { meta, system, store } = this.#root;
    const salvage = new StoreSalvage(this.#pages, store, this.#losses, scratch);
    const { forest } = salvage;
    const spiller = new Spiller(scratch, forest.space.pager.pins, true);
    await runSteps(salvage.copy(), { spiller, pages: forest });
    const root = salvage.finish(meta.lastIncluded.index);
    const { files } = await flushPages(scratch, (file) => forest.flush(file));
    const records = [...system, ...root.next(Number.POSITIVE_INFINITY)];
    const content = [encodeSnapshotMeta(meta), encodeSnapshotRecords(records)];
    await scratch.publish(meta.lastIncluded, files, content);
    this.#guard = new ReplayGuard(store, this.#losses, salvage.incompleteLeases);
    return this.#guard;
  }
}

async function readRoot(pages: CheckpointReader): Promise<RootContent> {
  const file = await pages.openRoot();
  const system: SnapshotRecord[] = [];
  const own: SnapshotRecord[] = [];
  let meta: SnapshotMeta | undefined;
  // With a single piece, no record is overwritten by a later one.
  for await (const part of readSnapshot([await file.read(0, file.label.bytes)])) {
    meta = part.meta;
    for (const record of part.records) {
      (record.key[0]! < SNAPSHOT_NAMESPACE.stateMachineFrom ? system : own).push(record);
    }
  }
  // `readSnapshot` has already thrown if the header was missing.
  return { meta: meta!, system, store: new StoredRoot(own) };
}

function bytesOf(key: string): Uint8Array {
  return Uint8Array.from(Buffer.from(key, "latin1"));
}
