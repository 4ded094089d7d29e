import { ancestorsOf, currentStores, succeeds } from "../catalog/ancestry.js";
import { type Catalog, StoredStore } from "../catalog/stored-store.js";
import { named, type Progress, type Stored } from "../format/backup-name.js";
import type { BackupTarget } from "../targets/backup-target.js";
import type { BackedUpNode } from "./backed-up-node.js";

/** A running store, and what a listing of its target has shown. */
export interface ListedStore {
  readonly catalog: Catalog;
  readonly store: StoredStore;
  readonly state: Progress;
  readonly nowMs: number;
}

/**
 * Records where a store came from, and that it still runs if another one seems to have taken its
 * place (rule: backup-ancestry). Resolves to the store with the new objects.
 */
export async function announceStore(
  target: BackupTarget,
  { clusterId, author, origin }: Pick<BackedUpNode, "clusterId" | "author" | "origin">,
  { catalog, store, state, nowMs }: ListedStore,
): Promise<StoredStore> {
  const facts = { atMs: nowMs, clusterId, author, ...state, isEncrypted: false };
  const added: Stored[] = [];
  if (origin !== undefined && store.origin === undefined) {
    const { parent, restoredAtMs } = origin;
    added.push(named(facts, { kind: "origin", parent, restoredAtMs }));
  }
  const successors = [...catalog.values()].filter((other) => succeeds(other, store));
  if (successors.length > 0) {
    const times = successors.map((one) => one.origin?.restoredAtMs ?? one.backups[0]!.atMs);
    added.push(named({ ...facts, atMs: Math.max(nowMs, ...times) + 1 }, { kind: "alive" }));
  }
  for (const { name } of added) await target.write(name, explanation(), 0);
  return added.length === 0 ? store : new StoredStore(clusterId, [...store.objects, ...added]);
}

async function* explanation(): AsyncGenerator<Uint8Array> {
  yield Buffer.from("d-engine reads only the name of this file. It belongs with the backups.\n");
}

/** Returns the ancestors and descendants of `store` that compete with it to be the latest. */
export function rivalsOf(store: StoredStore, listed: Catalog): StoredStore[] {
  const catalog = new Map(listed).set(store.clusterId, store);
  const ancestors = ancestorsOf(store, catalog);
  return currentStores([...catalog.values()]).filter(
    (other) => ancestors.includes(other) || ancestorsOf(other, catalog).includes(store),
  );
}
