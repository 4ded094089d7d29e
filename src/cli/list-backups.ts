import {
  forkText,
  isSelected,
  pointText,
  selectorOf,
} from "../member/backup/catalog/choose-backup.ts";
import { storeChanges } from "../member/backup/catalog/old-succession.ts";
import { type RestorableSpan, restorableSpans } from "../member/backup/catalog/restorable-spans.ts";
import { type Catalog, readCatalog } from "../member/backup/catalog/stored-line.ts";
import { Succession } from "../member/backup/catalog/succession.ts";
import { clusterOf, type StoredBackup } from "../member/backup/format/backup-name.ts";
import type { BackupTarget } from "../member/backup/targets/backup-target.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { describedStores, storeTable } from "./store-table.ts";
import { type StoredBackupOptions, settingsOf } from "./stored-backups.ts";

/** Prints the full backups in a directory or under a prefix, and the spans that can be restored. */
export async function listBackups(
  given: string | undefined,
  options: StoredBackupOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { location, open, key } = settingsOf(given, options, io);
  const target = open(location);
  const catalog = await readCatalog(target);
  const succession = new Succession(catalog);
  const stores = [...catalog.values()].filter((line) => isSelected(line, options.cluster ?? ""));
  const backups = stores
    .flatMap((store) => store.backups)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const spans = stores.flatMap(restorableSpans).sort((a, b) => a.from.atMs - b.from.atMs);
  const sides = await describedStores(target, catalog, succession, key);
  if (options.json) {
    const current = succession.current.map((line) => selectorOf(line, catalog));
    io.out(
      `${JSON.stringify({ backups: backups.map((one) => jsonBackup(target, one)), spans, current, stores: sides })}\n`,
    );
  } else if (backups.length === 0) {
    io.out(`no backups in ${target.describe("")}\n`);
  } else {
    const changes = stores.flatMap((store) => [...storeChanges(store, nodeClock.wallMs())]);
    // A full backup without pieces is already a row of the table.
    const notable = spans.filter(
      ({ from, to, endsInGap }) =>
        endsInGap || from.atMs !== to.atMs || from.revision !== to.revision,
    );
    const lines = [
      ...table(backups, new Set(changes)),
      ...notable.map((span) => spanLine(span, catalog)),
      ...storeTable(sides),
      ...successionLines(succession, catalog, target.describe("")),
    ];
    io.out(`${lines.join("\n")}\n`);
  }
  return EXIT.ok;
}

function table(backups: readonly StoredBackup[], changes: ReadonlySet<unknown>): string[] {
  const width = backups.reduce((most, { revision }) => Math.max(most, `${revision}`.length), 11);
  const row = (time: string, cluster: string, revision: string, bytes: string, name: string) =>
    `${time.padEnd(24)}  ${cluster.padEnd(8)}  ${revision.padStart(width)}  ${bytes.padStart(13)}  ${name}`;
  const lines = [row("TAKEN", "STORE", "REVISION", "BYTES", "NAME")];
  for (const backup of backups) {
    const { atMs, line, revision, bytes, name } = backup;
    if (changes.has(backup)) {
      lines.push("-- the revision goes back: another store with the same id begins here");
    }
    const time = new Date(atMs).toISOString();
    lines.push(row(time, line.slice(0, 8), `${revision}`, bytes.toLocaleString("en-US"), name));
  }
  return lines;
}

/** Says which line a restore takes, and which lines have writes that it leaves out. */
function successionLines(succession: Succession, catalog: Catalog, shown: string): string[] {
  const { current } = succession;
  if (current.length > 1) return [`-- ${forkText(current, succession, catalog, shown)}`];
  const held = succession.holdings(current[0]!);
  const others = [...catalog.values()].filter(
    (line) => line.hasWrites && line.written.revision > (held.get(line) ?? 0),
  );
  return (others.length === 0 ? [] : [current[0]!, ...others]).map((line, at) => {
    const what = at === 0 ? "is current" : "has been replaced";
    return `-- ${selectorOf(line, catalog)} ${what}, and ends at ${pointText(line.head!)}`;
  });
}

function spanLine(
  { clusterId, line, from, to, endsInGap }: RestorableSpan,
  catalog: Catalog,
): string {
  const selector = selectorOf(catalog.get(line)!, catalog);
  const name = selector === clusterId ? clusterId.slice(0, 8) : selector;
  const span = `any point from ${pointText(from)} to ${pointText(to)}`;
  return `-- ${name} can be restored at ${span}${endsInGap ? "; the next piece is missing" : ""}`;
}

function jsonBackup(target: BackupTarget, backup: StoredBackup): object {
  const { name, atMs, revision, bytes, isEncrypted } = backup;
  const clusterId = clusterOf(backup.line);
  return { name, location: target.describe(name), atMs, clusterId, revision, bytes, isEncrypted };
}
