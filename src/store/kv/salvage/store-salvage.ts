import type { LogIndex } from "../../../base/ids.ts";
import type { StateSnapshot } from "../../../raft/ports/state-machine.ts";
import { AuthState } from "../auth/auth-state.ts";
import { History } from "../history/history.ts";
import { KvStore } from "../kv-store.ts";
import { visibleLease } from "../leases/lease.ts";
import { Forest, type TreeName } from "../pages/forest.ts";
import { Pager } from "../pages/pager.ts";
import { RecordParts } from "../records/record-parts.ts";
import { CheckpointRoot } from "../snapshot/checkpoint-root.ts";
import { withoutHistory } from "../snapshot/store-codec.ts";
import type { CheckpointLosses } from "./checkpoint-losses.ts";
import type { StoreVersion } from "./find-trees.ts";
import { KeyLosses } from "./key-losses.ts";
import { LeaseSalvage } from "./lease-salvage.ts";
import { type Patch, Patchwork } from "./patchwork.ts";
import { RecordSalvage } from "./record-salvage.ts";
import type { StoredRoot } from "./stored-root.ts";
import { type DamagedSource, StoredTree } from "./stored-tree.ts";

/** The keys that a patch has, including those listed as lost with their lease. */
interface Tally {
  readonly patch: Patch;
  keys: number;
  olderKeys: number;
}

/**
 * Builds a store from the readable parts of a damaged checkpoint, and fills its holes from older
 * versions and the history (rule: repair-names-every-loss). The result has no history, and still
 * refers to the old files.
 */
export class StoreSalvage {
  readonly forest: Forest;
  readonly losses = new KeyLosses();
  readonly leases: LeaseSalvage;

  readonly #source: DamagedSource;
  readonly #root: StoredRoot | undefined;
  readonly #records: Patchwork;
  readonly #leases: Patchwork;
  #revision: number;

  /** `source` must also read the flushes of `forest`. `root` is `undefined` if it is lost. */
  constructor(source: DamagedSource, root: StoredRoot | undefined, damage: CheckpointLosses) {
    const pager = new Pager();
    pager.attach(source);
    this.forest = new Forest(pager);
    this.#source = source;
    this.#root = root;
    this.#revision = root?.revision ?? 0;
    this.#records = new Patchwork(this.#tree("records"), this.#revision, damage.holes.records);
    this.#leases = new Patchwork(this.#tree("leases"), this.#revision, damage.holes.leases);
    this.leases = new LeaseSalvage(this.forest, root, damage);
  }

  /** See `Patchwork.wants`. */
  wants(file: number): boolean {
    return this.#records.wants(file) || this.#leases.wants(file);
  }

  /** See `Patchwork.lacksBranchOf`. */
  lacksBranchOf(file: number): boolean {
    return this.#records.lacksBranchOf(file) || this.#leases.lacksBranchOf(file);
  }

  /** See `Patchwork.fill`. */
  *fill(version: StoreVersion, file: number): Generator<void, void> {
    if (this.#root === undefined) this.#revision = Math.max(this.#revision, version.revision);
    for (const part of version.records) yield* this.#records.fill(part, file);
    for (const part of version.leases) yield* this.#leases.fill(part, file);
  }

  /** Builds the trees from pages in `files`. `forest` may be flushed between steps. */
  *build(files: Iterable<number>): Generator<void, void> {
    const root = this.#root;
    // Nothing cleans this store, so it is enough that no file ever counts as unused.
    this.forest.space.open([...files].map((file) => [file, { bytes: 0, liveBytes: 2 ** 48 }]));
    const records = new RecordSalvage(this.forest.trees.records, this.#records.finish());
    yield* records.join();
    if (root) yield* records.update(this.#tree("events")!, root.oldestEventRevision, root.revision);
    yield* this.leases.collect(this.#leases.finish());
    if (this.leases.isIntact) {
      yield* this.leases.bindListed(this.#tree("leaseKeys")!, (key) => !records.patchOf(key).hole);
    }
    let tallies: Tally[] = [];
    for (const [at, patch] of records.patches.entries()) {
      if (patch.hole === undefined && this.leases.isIntact) continue;
      tallies.push(yield* this.#examine(records, patch));
      if (records.patches[at + 1]?.hole === patch.hole) continue;
      this.#report(tallies);
      tallies = [];
    }
    yield* this.leases.index();
    if (root && !this.losses.isEmpty) yield* this.leases.findIncomplete(this.#tree("leaseKeys")!);
  }

  /** Returns the root of the result. Read it after one more flush. */
  finish(lastApplied: LogIndex, auth = this.#root?.auth ?? new AuthState()): StateSnapshot {
    const [forest, revision] = [this.forest, this.#revision];
    const history = new History(forest, withoutHistory(revision));
    // The sizes only serve quotas, and a restore counts them again.
    const { bytes = 0, keyBytes = 0 } = this.#root ?? {};
    const contents = { forest, revision, auth, history, bytes, keyBytes, ...this.leases.finish() };
    return new CheckpointRoot(new KvStore(contents), lastApplied);
  }

  /**
   * Counts the keys of a patch, and attaches them to their leases. A key without its lease is
   * dropped, or it would never expire. So is an older key with a granted lease: it may be a lock
   * that was released.
   */
  *#examine(records: RecordSalvage, patch: Patch): Generator<void, Tally> {
    const tree = this.forest.trees.records;
    const parts = new RecordParts();
    const tally = { patch, keys: 0, olderKeys: 0 };
    let cursor = tree.cursorAt(patch.from);
    for (let has = cursor.settle(); has && cursor.cell().key < patch.to; yield) {
      const cell = cursor.cell();
      const { key } = cell;
      const { lease, modRevision } = parts.readCell(cell, cursor.pages[0]!);
      const isCurrent = records.isCurrent(patch, modRevision);
      const mayReturn = isCurrent || visibleLease(lease) === 0;
      if (lease === 0 || (mayReturn && this.leases.bind(lease, key))) {
        this.#revision = Math.max(this.#revision, modRevision);
        tally.keys++;
        if (!isCurrent) tally.olderKeys++;
        has = cursor.next();
        continue;
      }
      if (isCurrent || this.#root === undefined) {
        this.losses.addWithoutLease(key);
        tally.keys++;
      }
      tree.seek(key);
      tree.remove();
      cursor = tree.cursorAt(key);
      has = cursor.settle();
    }
    return tally;
  }

  /** Reports the patches of one hole. The pointer to a lost page says how many keys it had. */
  #report(tallies: readonly Tally[]): void {
    const { hole } = tallies[0]!.patch;
    if (hole === undefined) return;
    const missing = tallies.reduce((left, { keys }) => left - keys, hole.cells);
    if (missing > 0) this.losses.addMissing(hole, missing);
    // A deleted key that has come back hides a missing one, which may be in any of the patches.
    const mayHideLoss =
      missing <= 0 && (!this.#root || tallies.some(({ olderKeys }) => olderKeys > 0));
    for (const { patch, olderKeys: keys } of tallies) {
      const { from, to, revision } = patch;
      if (keys > 0 || mayHideLoss) this.losses.addOlder({ from, to, keys, revision });
    }
  }

  #tree(name: TreeName): StoredTree | undefined {
    return this.#root && new StoredTree(this.#source, this.#root.top(name));
  }
}
