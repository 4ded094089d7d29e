import { silentLogger } from "../../../base/ports/logger.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { removeTree } from "../../../store/storage/directory/remove-tree.ts";
import { openDirectoryRepair } from "../../../store/storage/node/open-file-storage.ts";
import type { OwnedDirectory } from "../../../store/storage/node/owned-directory.ts";
import { bootstrapIdentity } from "../bootstrap/initial-cluster.ts";
import { pendingInstanceId } from "../bootstrap/pending-join.ts";
import { loadNewest } from "../repair/load-newest.ts";
import { NodeSecurity } from "../security/node-security.ts";
import type { ResolvedSettings } from "../settings/options.ts";
import type { StartSurroundings } from "../settings/start-hooks.ts";
import { askToJoin } from "./ask-to-join.ts";
import type { StoredMember } from "./directory-fit.ts";
import { separateStoreError, staysAlone } from "./join-target.ts";
import { replaceLocked } from "./replace-directory.ts";

/** The keys that idle workers and schedules write, and write again in any other store. */
const bookkeeping =
  /^_coordination\/(?:jobs\/[^/]+\/live\/|schedule\/[^/]+\/record$|bullmq\/[^/]+\/(?:live\/|client\/|meta$))/;

/** Whether the store has a user, a role, or any key besides bookkeeping. */
export function holdsData(store: KvStateMachine): boolean {
  if (store.auth.revision > 0) return true;
  const decoder = new TextDecoder();
  for (let after: Uint8Array | undefined; ;) {
    after = store.scanPrefix(new Uint8Array(0), 1, after).entries[0]?.key;
    if (after === undefined) return false;
    if (!bookkeeping.test(decoder.decode(after))) return true;
  }
}

/**
 * Gives the closed directory of a single node to the cluster that the settings name. Resolves to
 * false if the node is to run alone. `isUsed` spares reading a store that is known to have data.
 *
 * @throws EngineError `INVALID_REQUEST` if the store has data, and the errors of `joinCluster`
 */
export async function replaceUnusedStore(
  directory: OwnedDirectory,
  stored: StoredMember & { readonly isUsed: boolean },
  settings: ResolvedSettings,
  hooks: StartSurroundings,
): Promise<boolean> {
  const security = await NodeSecurity.open(settings.security, silentLogger, hooks.tlsUse);
  try {
    const stays = await staysAlone(stored, settings, security);
    if (stays === "always") return false;
    if (!stored.isUsed && (await replaceIfEmpty(directory, stored, settings, hooks, security)))
      return true;
    if (stays === "ifUsed") return false;
    throw separateStoreError(`${stored.path} holds data of its own`, settings);
  } finally {
    security.close();
  }
}

/**
 * Holds the lock from reading the whole log until the files are exchanged, so no write can come in
 * between. A crash leaves the old store or the new one, and the join is repeated as the same instance.
 */
async function replaceIfEmpty(
  { path, fileSystem }: OwnedDirectory,
  stored: StoredMember,
  settings: ResolvedSettings,
  { logger = silentLogger, signal }: StartSurroundings,
  security: NodeSecurity,
): Promise<boolean> {
  const repair = await openDirectoryRepair(path, { fileSystem });
  try {
    // Another process of the application was faster.
    if (repair.findings.identity?.instanceId !== stored.identity.instanceId) return true;
    const newest = await loadNewest(repair, { keepsTail: true });
    const store = newest?.state.store;
    if (repair.findings.damages.length > 0) return false;
    if (newest !== undefined && (!newest.isAlone || store === undefined || holdsData(store)))
      return false;
    const joiner = { settings, signal, joinInstanceId: () => pendingInstanceId(path, fileSystem) };
    const identity =
      settings.join === undefined
        ? bootstrapIdentity(settings)
        : (await askToJoin(joiner, settings.join, security, logger)).identity;
    const files = { directory: path, fileSystem, usesPages: true };
    const kept = await replaceLocked(repair, files, identity, settings);
    if ((store?.revision ?? 0) === 0) await removeTree(fileSystem, kept);
    else logger.info(`${path} held a store without data; moved its files to ${kept}`);
    return true;
  } finally {
    await repair.close();
  }
}
