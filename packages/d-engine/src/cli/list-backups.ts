import {
  type BackupTarget,
  pointText,
  type RestorableSpan,
  readCatalog,
  restorableSpans,
  type StoredBackup,
  storeChanges,
} from "@d-engine/backup";
import { nodeClock } from "@d-engine/server";
import type { CliIo } from "./cli-io.js";
import { EXIT, type ExitCode } from "./exit-codes.js";
import { type StoredBackupOptions, settingsOf } from "./stored-backups.js";

/** Prints the full backups in a directory or under a prefix, and the spans that can be restored. */
export async function listBackups(
  given: string | undefined,
  options: StoredBackupOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { location, open } = settingsOf(given, options, io);
  const target = open(location);
  const stores = [...(await readCatalog(target)).values()].filter(({ clusterId }) =>
    clusterId.startsWith(options.cluster ?? ""),
  );
  const backups = stores
    .flatMap((store) => store.backups)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const spans = stores.flatMap(restorableSpans).sort((a, b) => a.from.atMs - b.from.atMs);
  if (options.json) {
    io.out(
      `${JSON.stringify({ backups: backups.map((one) => jsonBackup(target, one)), spans })}\n`,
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
    io.out(`${[...table(backups, new Set(changes)), ...notable.map(spanLine)].join("\n")}\n`);
  }
  return EXIT.ok;
}

function table(backups: readonly StoredBackup[], changes: ReadonlySet<unknown>): string[] {
  const width = backups.reduce((most, { revision }) => Math.max(most, `${revision}`.length), 11);
  const row = (time: string, cluster: string, revision: string, bytes: string, name: string) =>
    `${time.padEnd(24)}  ${cluster.padEnd(8)}  ${revision.padStart(width)}  ${bytes.padStart(13)}  ${name}`;
  const lines = [row("TAKEN", "CLUSTER", "REVISION", "BYTES", "NAME")];
  for (const backup of backups) {
    const { atMs, clusterId, revision, bytes, name } = backup;
    if (changes.has(backup)) {
      lines.push("-- the revision goes back: another store with the same cluster id begins here");
    }
    const time = new Date(atMs).toISOString();
    lines.push(
      row(time, clusterId.slice(0, 8), `${revision}`, bytes.toLocaleString("en-US"), name),
    );
  }
  return lines;
}

function spanLine({ clusterId, from, to, endsInGap }: RestorableSpan): string {
  const span = `any point from ${pointText(from)} to ${pointText(to)}`;
  return `-- ${clusterId.slice(0, 8)} can be restored at ${span}${endsInGap ? "; the next piece is missing" : ""}`;
}

function jsonBackup(target: BackupTarget, backup: StoredBackup): object {
  const { name, atMs, clusterId, revision, bytes, isEncrypted } = backup;
  return { name, location: target.describe(name), atMs, clusterId, revision, bytes, isEncrypted };
}
