import { EngineError, isEngineError } from "../../../base/errors.ts";
import { abortable, sleep } from "../../../base/timing/sleep.ts";
import { removeTree } from "../../../store/storage/directory/remove-tree.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { openDirectoryRepair } from "../../../store/storage/node/open-file-storage.ts";
import type { OwnedDirectory } from "../../../store/storage/node/owned-directory.ts";
import { naming } from "../../../store/storage/storage-errors.ts";
import { pointText } from "../../backup/catalog/choose-backup.ts";
import { type Catalog, readCatalog } from "../../backup/catalog/stored-line.ts";
import type { ResolvedBackupSettings } from "../../backup/targets/backup-settings.ts";
import type { Standing } from "../../backup/upload/standing.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";
import type { ResolvedSettings } from "../settings/options.ts";
import type { StartedKvNode } from "../started-kv-node.ts";
import { explained, type RestoreSurroundings, restoreOptions } from "./restore-if-empty.ts";
import { restoreLatest } from "./restore-latest.ts";

export interface CurrentStoreSetup extends RestoreSurroundings {
  readonly directory: OwnedDirectory;
  readonly settings: ResolvedSettings;
  readonly backups: ResolvedBackupSettings;
  /** Whether other processes use the store, so that it cannot be replaced. */
  readonly isInUse: boolean;
  /** Whether a store has anything besides bookkeeping. */
  readonly holdsData: (store: KvNode["store"]) => boolean;
  /** Opens the directory's node. With `isHeld`, its backups wait for `release`. */
  readonly open: (isHeld: boolean) => Promise<StartedKvNode>;
}

/** A target that takes longer to list counts as unreachable. */
const listingMsMax = 10_000;
/** Another process can write between the comparison and the exchange. */
const attemptsMax = 5;
const stalledMsMax = 10_000;
const keptSuffix = "-behind";
const keptMax = 3;

/**
 * Opens a directory's node, but first restores the latest backup if the directory is only behind it
 * (rule: restore-if-behind).
 *
 * @throws EngineError `INVALID_REQUEST` if the backups are of another store, `DATA_DIR_LOCKED`, and
 *   the errors of the restore
 */
export async function openCurrentStore(setup: CurrentStoreSetup): Promise<StartedKvNode> {
  const { directory, open, isInUse } = setup;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const catalog = await listing(setup);
    if (catalog === undefined) return await open(false);
    const started = await open(true);
    const { node, backups } = started;
    let standing: Standing;
    try {
      standing = await compared(started, catalog, setup);
      if (standing.kind === "fit") {
        backups?.release();
        return started;
      }
      if (standing.kind === "unknown" && setup.holdsData(node.store))
        throw unknownStore(standing, setup);
      if (isInUse) throw storeInUse(standing, setup);
    } catch (error) {
      await node.driver.close();
      throw error;
    }
    await node.driver.close();
    const seen = { instanceId: node.identity.instanceId, index: node.status().lastLogIndex };
    const reason = `${directory.path} lacks writes that are in the backups`;
    const isReplaced = await replace(setup, seen).catch((error: unknown) => {
      throw explained(error, reason);
    });
    if (isReplaced) return await open(false);
  }
  const message = `restoreIfEmpty cannot restore ${directory.path}, because other processes keep opening it; stop them first`;
  throw new EngineError("INVALID_REQUEST", message);
}

/** Resolves to `undefined` if the target cannot be listed, which must not stop the application. */
async function listing({
  backups,
  logger,
  signal,
}: CurrentStoreSetup): Promise<Catalog | undefined> {
  const limit = new AbortController();
  const stop = (): void => limit.abort(signal?.reason);
  signal?.addEventListener("abort", stop);
  const timer = nodeClock.setTimer(listingMsMax, () =>
    limit.abort(new EngineError("STORAGE_IO_ERROR", `no response within ${listingMsMax} ms`)),
  );
  try {
    const { target } = restoreOptions(backups, { logger, signal: limit.signal });
    return await abortable(readCatalog(target), limit.signal);
  } catch (error) {
    signal?.throwIfAborted();
    if (!isEngineError(error)) throw error;
    logger.warn(
      `starting with data that may be old, because the backups cannot be listed: ${error.message}`,
    );
    return undefined;
  } finally {
    timer.cancel();
    signal?.removeEventListener("abort", stop);
  }
}

async function compared(
  { node, backups }: StartedKvNode,
  catalog: Catalog,
  { directory, logger, signal = new AbortController().signal }: CurrentStoreSetup,
): Promise<Standing> {
  if (backups === undefined || !node.driver.isOnlyMember) return { kind: "fit" };
  if (!(await hasReplayed(node, signal))) {
    logger.warn(
      "starting with data that may be old, because the node is too slow to replay its log",
    );
    return { kind: "fit" };
  }
  return await backups.standing(catalog, signal).catch((error: unknown) => {
    throw explained(error, `${directory.path} may be behind the backups`);
  });
}

/** Waits until a single node has elected itself, for as long as it makes progress. */
async function hasReplayed({ driver, store }: KvNode, signal: AbortSignal): Promise<boolean> {
  let [applied, sinceMs] = [store.lastApplied, nodeClock.nowMs()];
  while (!(driver.serving && driver.leads)) {
    if (store.lastApplied !== applied) [applied, sinceMs] = [store.lastApplied, nodeClock.nowMs()];
    if (nodeClock.nowMs() - sinceMs > stalledMsMax) return false;
    await sleep(nodeClock, 2, { signal });
  }
  return true;
}

/** Resolves to false if the directory is no longer as it was `seen`. */
async function replace(
  setup: CurrentStoreSetup,
  seen: { readonly instanceId: string; readonly index: number },
): Promise<boolean> {
  const { directory, settings, backups, logger } = setup;
  const { path, fileSystem } = directory;
  const { nodeId, address, storage, initialCluster = { [nodeId]: address } } = settings;
  const repair = await openDirectoryRepair(path, { fileSystem });
  try {
    const { identity, state } = repair.findings;
    if (identity?.instanceId !== seen.instanceId || (state?.last.index ?? 0) > seen.index)
      return false;
    let point = "";
    const name = await repair.replace(async (made) => {
      const options = restoreOptions(backups, setup);
      point = pointText(await restoreLatest(made, { nodeId, initialCluster }, options, storage));
    });
    const kept = await keepAside(directory, name);
    logger.warn(
      `${path} was behind the backups, and was restored up to ${point}; its old files are in ${kept}`,
    );
    return true;
  } finally {
    await repair.close();
  }
}

/** Marks the old files, and deletes the oldest of such copies. Deploys may add one each time. */
function keepAside({ path, fileSystem }: OwnedDirectory, name: string): Promise<string> {
  return naming("cleaning", path, async () => {
    const kept = `${path}/${name}${keptSuffix}`;
    // Two exchanges within a second get the same name.
    await removeTree(fileSystem, kept);
    await fileSystem.rename(`${path}/${name}`, kept);
    const others = (await fileSystem.readdir(path))
      .filter((one) => /^damaged-[\dT-]+-behind$/.test(one) && `${path}/${one}` !== kept)
      .sort();
    for (const old of others.slice(0, 1 - keptMax)) await removeTree(fileSystem, `${path}/${old}`);
    return kept;
  });
}

type Mismatch = Exclude<Standing, { kind: "fit" }>;

function unknownStore({ ahead }: Mismatch, { directory }: CurrentStoreSetup): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `restoreIfEmpty has found data in ${directory.path}, but the backups are of another store, ` +
      `which ends at ${pointText(ahead.head!)}. To continue with the backups, move the directory ` +
      "aside. To continue with the directory, give it its own backupTo. A script that opens the " +
      "directory before your application needs the same backup settings",
  );
}

function storeInUse({ ahead }: Mismatch, { directory }: CurrentStoreSetup): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `restoreIfEmpty must restore ${directory.path}, which lacks the writes up to ` +
      `${pointText(ahead.head!)}, but another process is using it; stop that process, or give it ` +
      "the same backup settings",
  );
}
