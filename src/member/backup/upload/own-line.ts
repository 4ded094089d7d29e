import { EngineError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { BackupReport } from "../../../client/api/admin/cluster-admin.ts";
import { choiceText, endOf, forkText, selectorOf } from "../catalog/choose-backup.ts";
import { linkTo, writeRecord } from "../catalog/line-records.ts";
import { writeHome } from "../catalog/store-location.ts";
import { type Catalog, StoredLine } from "../catalog/stored-line.ts";
import { Succession } from "../catalog/succession.ts";
import type { BackupKey } from "../format/backup-key.ts";
import {
  type Ending,
  named,
  type Progress,
  type Stored,
  type StoredBackup,
} from "../format/backup-name.ts";
import type { ResolvedBackupSettings } from "../targets/backup-settings.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode } from "./backed-up-node.ts";
import { type FoundLine, findLine, newBranch } from "./find-line.ts";
import { ALIVE_MS, policyOf } from "./retention.ts";

export interface OwnLineSetup {
  readonly node: BackedUpNode;
  readonly settings: ResolvedBackupSettings;
  readonly key: BackupKey;
  readonly clock: Pick<Clock, "wallMs">;
  readonly logger: Logger;
}

/** Keeps the records of a running store's line, and knows how it stands among the other lines. */
export class OwnLine {
  /** Why a restore would not bring back this store's data without asking, as of the last listing. */
  conflict: BackupReport["conflict"];
  readonly #setup: OwnLineSetup;
  #line: FoundLine | undefined;
  /** How far the clock of another store is ahead of ours. */
  #aheadMs = 0;

  constructor(setup: OwnLineSetup) {
    this.#setup = setup;
  }

  /** Call with each listing. The first one decides. */
  async find(target: BackupTarget, catalog: Catalog): Promise<void> {
    if (this.#line !== undefined) return;
    const { node, logger } = this.#setup;
    const line = await findLine(catalog, node, target.describe(""));
    // A deposed leader would take the uploads of the next one for another history.
    if (!node.leads()) throw new EngineError("NOT_LEADER", "only the leader takes backups");
    this.#line = line;
    if (line.warning !== undefined) logger.warn(line.warning);
  }

  in(catalog: Catalog): StoredLine {
    invariant(this.#line !== undefined, "the target has not been listed");
    return catalog.get(this.#line.id) ?? new StoredLine(this.#line.id, []);
  }

  /** Leaves the line to another store that writes to it. Both have its writes up to `common`. */
  leave(catalog: Catalog, common: Progress): void {
    const links = [linkTo(catalog, "continues", this.in(catalog), common)];
    this.#line = { id: newBranch(this.#setup.node), birth: common, links };
  }

  /**
   * Writes the records that the line lacks, and resolves to them. Call it before each full backup.
   * The home comes after the links, and so proves that they are complete.
   */
  async announce(
    target: BackupTarget,
    store: StoredLine,
    backup?: StoredBackup,
  ): Promise<Stored[]> {
    const { node, settings, key } = this.#setup;
    const { id, links, birth } = this.#line!;
    const endings: Ending[] = links.map((link) => ({ kind: "link", ...link }));
    const [{ author }, policy] = [node, policyOf(settings)];
    const home = store.homes.filter((one) => one.author === author).at(-1);
    if (home?.policy !== policy) {
      endings.push({ kind: "home", place: await node.place(), policy });
    }
    const facts = this.#facts(store, birth);
    // The backup stays the last name of a sorted listing.
    const atMs = Math.max((backup ?? facts).atMs - 1, (home?.atMs ?? 0) + 1);
    const records = endings.map((ending) => named({ ...facts, atMs }, ending));
    if (backup !== undefined) records.push(...this.#quietOf(backup, store, birth));
    for (const record of records) {
      if (record.kind === "home") await writeHome(target, record, key, node.location);
      else await writeRecord(target, record);
    }
    this.#line = { id, birth, links: [] };
    return records;
  }

  /** Updates `conflict`, and tells the stores that have taken this one's place that it still runs. */
  async review(target: BackupTarget, catalog: Catalog): Promise<void> {
    const store = this.in(catalog);
    if (store.head === undefined) return;
    const succession = new Succession(catalog);
    const conflict = conflictOf(store, succession, catalog, target.describe(""));
    // Unrelated stores may share a target on purpose. `findStartMistake` has warned once.
    const isNotable = conflict?.isFork || succession.current.length === 1;
    if (conflict && isNotable && conflict.isFork !== this.conflict?.isFork)
      this.#setup.logger.warn(conflict.message);
    this.conflict = conflict;
    if (succession.current.includes(store)) return;
    const facts = this.#facts(store, store.head);
    // Any of the other stores may judge the sign's age by its own clock.
    for (const { head } of catalog.values()) {
      this.#aheadMs = Math.max(this.#aheadMs, (head?.atMs ?? 0) - facts.atMs);
    }
    const atMs = facts.atMs + this.#aheadMs;
    if (store.alive !== undefined && atMs - store.alive.atMs < ALIVE_MS / 4) return;
    await writeRecord(target, named({ ...facts, atMs }, { kind: "alive" }));
  }

  /** Keeps a backup from counting as a write if only locks or workers have come and gone. */
  #quietOf(backup: StoredBackup, store: StoredLine, birth: Progress): Stored[] {
    const previous = store.backups.at(-1);
    const saved = previous === undefined ? birth : endOf(store, previous);
    const since = Math.max(birth.revision, store.written.revision);
    if (since >= backup.revision || this.#setup.node.hasWrites(saved.revision, backup.revision))
      return [];
    return [named({ ...backup, isEncrypted: false }, { kind: "quiet", since })];
  }

  #facts({ id }: StoredLine, { revision, authRevision }: Progress) {
    const { node, clock } = this.#setup;
    const atMs = Math.floor(clock.wallMs());
    return { atMs, line: id, author: node.author, revision, authRevision, isEncrypted: false };
  }
}

function conflictOf(
  store: StoredLine,
  succession: Succession,
  catalog: Catalog,
  shown: string,
): BackupReport["conflict"] {
  const { current } = succession;
  const others = current.filter((line) => !succession.areEqual(line, store));
  if (others.length === 0) return undefined;
  const advice = `This store is ${selectorOf(store, catalog)}. If both stores stay in use, give each its own backupTo`;
  if (current.length === 1) {
    const problem = `a restore from ${shown} brings back another store than this one`;
    return {
      isFork: false,
      message: `${problem}: ${choiceText(others[0]!, succession, catalog)}. ${advice}`,
    };
  }
  const isFork = others.some((line) => succession.areRelated(line, store));
  return { isFork, message: `${forkText(current, succession, catalog, shown)}. ${advice}` };
}
