import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { PageStore } from "../../../raft/ports/page-store.ts";
import type { StoreOrigin } from "../../../raft/ports/storage-engine.ts";
import {
  isWithin,
  pointText,
  type RestoreLimit,
  type RestorePlan,
  restorePlans,
} from "../catalog/choose-backup.ts";
import { type Catalog, readCatalog } from "../catalog/stored-line.ts";
import { Succession } from "../catalog/succession.ts";
import type { BackupKey } from "../format/backup-key.ts";
import { compareProgress, type StoredBackup, type StoredPiece } from "../format/backup-name.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import { doubtAbout } from "./doubt-about.ts";
import { laterLogins, lateWrites } from "./later-writes.ts";
import { loadRestorable, type Restorable } from "./load-restorable.ts";

export interface LatestOptions {
  readonly target: BackupTarget;
  readonly key: BackupKey;
  /** The start of a cluster id. */
  readonly cluster?: string | undefined;
  readonly until?: RestoreLimit | undefined;
  /** Restores as much as is whole, instead of failing. */
  readonly skipDamaged?: boolean | undefined;
  /** Refuses a plain backup even if the target has no encrypted one. */
  readonly needsEncrypted?: boolean | undefined;
  /** The memory for the pages of a replay. @defaultValue that of a store */
  readonly cacheBytes?: number;
  readonly clock: Pick<Clock, "wallMs">;
  readonly warn: (message: string) => void;
}

export interface LoadedLatest {
  readonly backup: StoredBackup;
  readonly state: Restorable;
  /** The origin of a store that is restored from `state`. */
  readonly origin: StoreOrigin;
}

/** A name may be forged, and must not use up the revisions of a store. */
const plausibleRevisionMax = 2 ** 52;

/**
 * Loads the newest full backup in a target, and the writes after it. The state can be read for as
 * long as `scratch` is open.
 *
 * @throws NoBackupError; EngineError `DATA_CORRUPTION` if a backup or piece is damaged or missing
 */
export async function loadLatest(
  options: LatestOptions,
  scratch?: PageStore,
): Promise<LoadedLatest> {
  for (let attempts = 1; ; attempts++) {
    const { catalog, plans, nowMs } = await planRestore(options);
    const { plan, state } = await firstIntact(plans, options, scratch);
    checkWhole(state, options);
    // A backup without pieces has only been verified. A replay looks for new pieces by itself.
    if (attempts === 1 && options.until === undefined && plan.end === plan.backup) {
      const head = (await readCatalog(options.target)).get(plan.store.id)?.head;
      if (head !== undefined && compareProgress(head, plan.store.head!) > 0) continue;
    }
    const succession = new Succession(catalog);
    const doubt = doubtAbout(plan.store, { ...options, succession, catalog });
    for (const warning of [doubt, lateWrites(state), laterLogins(catalog, plan.store, state)])
      if (warning !== undefined) options.warn(warning);
    const { current } = succession;
    const isLatest =
      options.until === undefined &&
      compareProgress(state, plan.store.written) >= 0 &&
      current.some((line) => succession.areEqual(line, plan.store));
    // Transient changes after the last write are not restored. A piece may hold more than it says.
    const { head, written } = state.store;
    const revision =
      state.revision <= head!.revision
        ? Math.min(state.revision, written.revision)
        : state.revision;
    const held = { revision, authRevision: state.authRevision };
    const origin = {
      ...originOf(catalog, plan, nowMs),
      held,
      target: options.target.describe(""),
      isLatest,
      isChosen: current.length > 1,
    };
    return { backup: plan.backup, state, origin };
  }
}

/** Lists a target, and returns the ways to restore from it, best first. There is at least one. */
async function planRestore(options: LatestOptions) {
  const { target, cluster = "", until, skipDamaged, clock } = options;
  for (let listings = 1; ; listings++) {
    const nowMs = Math.floor(clock.wallMs());
    const catalog = await readCatalog(target);
    const plans = [
      ...restorePlans(catalog, { shown: target.describe(""), cluster, until, skipDamaged, nowMs }),
    ];
    const { store, end } = plans[0]!;
    // A listing is not atomic, so pieces that a running store has just merged may seem missing.
    if (listings === 1 && until === undefined && compareProgress(end, store.head!) < 0) continue;
    return { catalog, plans: trusted(plans, catalog, options), nowMs };
  }
}

/** Anyone who can write to a target can put a plain backup there. */
function trusted(plans: RestorePlan[], catalog: Catalog, options: LatestOptions): RestorePlan[] {
  const { key, needsEncrypted, target, warn } = options;
  const { backup } = plans[0]!;
  if (key.acceptsPlain && (!key.isSet || backup.isEncrypted)) return plans;
  if (backup.isEncrypted) return plans.filter((plan) => plan.backup.isEncrypted);
  const backups = [...catalog.values()].flatMap((store) => store.backups);
  if (!key.acceptsPlain && (needsEncrypted || backups.some(({ isEncrypted }) => isEncrypted))) {
    throw new EngineError(
      "INVALID_REQUEST",
      `a key is set, but ${target.describe(backup.name)} is not encrypted. If your ` +
        'application ran without a key, pass backupKey: [key, ""] once, or run "d-engine snapshot ' +
        'restore" without D_ENGINE__BACKUP__KEY. Otherwise, find out who has written that backup',
    );
  }
  warn("a key is set, but the latest backup is not encrypted");
  return plans;
}

/** Falls back to an older backup if its pieces lead just as far, or with `skipDamaged`. */
async function firstIntact(
  plans: readonly RestorePlan[],
  options: LatestOptions,
  scratch: PageStore | undefined,
) {
  const { target, key, until, skipDamaged, cacheBytes, warn } = options;
  for (let at = 0; ; at++) {
    const plan = plans[at]!;
    try {
      return {
        plan,
        state: await loadRestorable({ target, key, plan, until, cacheBytes }, scratch),
      };
    } catch (error) {
      const older = plans[at + 1];
      if (!isEngineError(error, "DATA_CORRUPTION") || older === undefined) throw error;
      const losesWrites = older.store !== plan.store || compareProgress(older.end, plan.end) < 0;
      if (losesWrites && !skipDamaged) {
        const name = target.describe(older.backup.name);
        const advice = `add --skip-damaged to try ${name}, which lacks the writes after ${pointText(older.end)}`;
        throw new EngineError("DATA_CORRUPTION", `${error.message}: ${advice}`, { cause: error });
      }
      warn(`skipping a damaged backup: ${error.message}`);
    }
  }
}

/** Fails or warns if the target shows writes before the limit that `state` lacks. */
function checkWhole(state: Restorable, { target, until, skipDamaged, warn }: LatestOptions): void {
  if (state.isComplete) return;
  const { store, damage } = state;
  const isLater = (one: StoredBackup | StoredPiece): boolean => compareProgress(one, state) > 0;
  const missed = store.pieces.find((piece) => isLater(piece) && isWithin(piece, until));
  const whole = `the data is whole up to ${pointText(state)}`;
  if (damage === undefined && missed === undefined) {
    const next = until && [...store.backups, ...store.pieces].find(isLater);
    if (next)
      warn(`${whole}; ${target.describe("")} has nothing between that and ${pointText(next)}`);
    return;
  }
  const problem = damage?.message ?? `a piece before ${target.describe(missed!.name)} is missing`;
  if (skipDamaged) return warn(`${problem}; ${whole}, and later writes are skipped`);
  const message = `${problem}; ${whole}: add --skip-damaged to restore that much`;
  throw new EngineError("DATA_CORRUPTION", message, { cause: damage });
}

/** Whatever the clocks say, the new store comes after all that the listing has shown. */
function originOf(catalog: Catalog, { store }: RestorePlan, nowMs: number): StoreOrigin {
  let [restoredAtMs, highestRevision] = [nowMs, 0];
  for (const { alive, head } of catalog.values()) {
    restoredAtMs = Math.max(restoredAtMs, head?.atMs ?? 0, alive?.atMs ?? 0);
    const revision = head?.revision ?? 0;
    if (revision < plausibleRevisionMax) highestRevision = Math.max(highestRevision, revision);
  }
  return { restoredAtMs, parent: store.id, highestRevision };
}
