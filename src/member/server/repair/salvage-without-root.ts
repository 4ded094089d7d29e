import type { LogId } from "../../../base/ids.ts";
import { SNAPSHOT_NAMESPACE } from "../../../raft/ports/state-machine.ts";
import { CheckpointLosses } from "../../../store/kv/salvage/checkpoint-losses.ts";
import { encodeConfigurationRecord } from "../../../wire/codec/configuration-record.ts";
import { type LoadedState, loadState, placeholderIdentity } from "./load-state.ts";
import type { RepairPages } from "./repair-pages.ts";
import type { AffectedData } from "./repair-report.ts";
import { affectedData, salvagePages } from "./salvage-pages.ts";

/**
 * Salvages page files that are newer than `older`, but that no root describes. Only a root has the
 * log position, the sessions and the users. So no entry can be replayed, and the users and the
 * position are those of `older`. Resolves to `undefined` if there are no such files.
 */
export async function salvageWithoutRoot(
  pages: RepairPages,
  older: LoadedState | undefined,
): Promise<{ state: LoadedState; affected: AffectedData } | undefined> {
  const { repair } = pages;
  if (!hasNewerRecords(pages, older?.store?.revision ?? -1)) return undefined;
  const { identity } = repair.findings;
  const { nodeId, bootstrap } = identity ?? placeholderIdentity;
  const last = older?.meta.lastIncluded ?? ({ term: 1, index: 1 } as LogId);
  const key = Uint8Array.of(SNAPSHOT_NAMESPACE.configuration);
  const system = [{ key, value: encodeConfigurationRecord(older?.configuration ?? bootstrap) }];
  const meta = { createdAtMs: 0, authorId: nodeId, lastIncluded: last };
  const losses = CheckpointLosses.total();
  const salvage = await salvagePages(
    pages,
    { meta, system, store: undefined, losses },
    older?.store,
  );
  const snapshot = { lastIncluded: last, bytes: 0, checksum: new Uint8Array(0) };
  const readable = { snapshot, parts: [], last, committed: last.index, isComplete: false };
  const state = await loadState(pages, readable, { withTail: true, isSalvaged: true });
  return {
    state: { ...state, knowsMembers: older?.knowsMembers ?? identity !== undefined },
    affected: { ...affectedData(losses, salvage), isRootLost: true },
  };
}

function hasNewerRecords(pages: RepairPages, revision: number): boolean {
  const { findings, pages: stored } = pages.repair;
  const rooted = Math.max(0, ...findings.checkpoints.map(({ root }) => root?.number ?? 0));
  for (const file of stored.numbers.filter((number) => number > rooted)) {
    const version = pages.findTrees(file);
    if (version.records.length > 0) return version.revision > revision;
  }
  return false;
}
