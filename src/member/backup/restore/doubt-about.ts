import { hasRevision, pointText, type RestoreLimit, selectorOf } from "../catalog/choose-backup.ts";
import type { Catalog, StoredLine } from "../catalog/stored-line.ts";
import { isPredecessor, type Succession } from "../catalog/succession.ts";

interface Restore {
  readonly catalog: Catalog;
  readonly succession: Succession;
  readonly cluster?: string | undefined;
  readonly until?: RestoreLimit | undefined;
}

/** Returns a warning if the user may have meant the writes of another line than `line`. */
export function doubtAbout(line: StoredLine, restore: Restore): string | undefined {
  const { cluster, until } = restore;
  if (cluster) return undefined;
  if (until === undefined) return unsavedSuccessor(line, restore) ?? replacedLine(line, restore);
  return until.kind === "time"
    ? expiredTime(line, until.atMs, restore)
    : twinRevision(line, until.revision, restore);
}

function unsavedSuccessor({ id }: StoredLine, { catalog }: Restore) {
  const next = [...catalog.values()].find(
    ({ backups, homes, links }) =>
      backups.length === 0 && homes[0] && links.some(({ other }) => other === id),
  );
  return (
    next &&
    `the store ${next.id} came after this one, but has no backup; any writes to it are not restored`
  );
}

/** A copy that was only opened looks like a store that went back on purpose. */
function replacedLine(line: StoredLine, { catalog }: Restore) {
  const link = line.links.find(({ relation }) => relation === "replaces" || relation === "follows");
  const other = catalog.get(link?.other ?? "");
  if (line.hasWrites || other?.head === undefined) return undefined;
  return `this store went back to an earlier state, and replaced one that ends at ${pointText(other.head)}; ${advice(other, catalog)}`;
}

function twinRevision(line: StoredLine, revision: number, { catalog, succession }: Restore) {
  const held = succession.holdings(line);
  const twin = [...catalog.values()]
    .filter((one) => one !== line && one.clusterId === line.clusterId)
    .find((one) => hasRevision(one, revision) && revision > (held.get(one) ?? one.birth.revision));
  return (
    twin && `a copy of this store has a different revision ${revision}; ${advice(twin, catalog)}`
  );
}

/** Retention may have deleted the end of `line`, or the start of the lines after it. */
function expiredTime(line: StoredLine, untilMs: number, { succession }: Restore) {
  const lineage = succession.lineage(succession.current[0]!, isPredecessor);
  const head = line.head!;
  const hasGap = lineage
    .slice(0, lineage.indexOf(line))
    .flatMap(({ links }) => links)
    .some(
      ({ atMs, other, upTo }) =>
        atMs < untilMs || (other === line.id && upTo.revision > head.revision),
    );
  if (!hasGap || untilMs <= head.atMs) return undefined;
  return `the data is whole up to ${pointText(head)}; the writes between that and the given time are no longer kept`;
}

function advice(other: StoredLine, catalog: Catalog): string {
  return `to restore from that store, add --cluster ${selectorOf(other, catalog)}`;
}
