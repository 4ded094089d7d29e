import { selectorOf } from "../member/backup/catalog/choose-backup.ts";
import { readLocation } from "../member/backup/catalog/store-location.ts";
import type { Catalog } from "../member/backup/catalog/stored-line.ts";
import type { Succession } from "../member/backup/catalog/succession.ts";
import type { BackupKey } from "../member/backup/format/backup-key.ts";
import type { BackupTarget } from "../member/backup/targets/backup-target.ts";
import { escaped } from "./printable.ts";

/** One of the stores between which an operator must choose. */
export interface DescribedStore {
  /** The value for `--cluster`. */
  readonly id: string;
  readonly machine: string | null;
  readonly directory: string | null;
  /** Why `machine` and `directory` are unknown. */
  readonly unknown?: string;
  readonly lastWriteAtMs: number;
  readonly revision: number;
  /** The number of revisions that no other current store has. Unknown before 0.5.0. */
  readonly ownWrites: number | null;
}

/** Describes the current stores if there are several, the one that wrote last at the end. */
export async function describedStores(
  target: BackupTarget,
  catalog: Catalog,
  succession: Succession,
  key: BackupKey,
): Promise<DescribedStore[]> {
  const { current } = succession;
  const stores: DescribedStore[] = [];
  for (const line of current.length > 1 ? current : []) {
    const location = await readLocation(target, line, key);
    const last = line.lastWrite ?? line.head!;
    stores.push({
      id: selectorOf(line, catalog),
      ...(typeof location === "string"
        ? { machine: null, directory: null, unknown: location }
        : location),
      lastWriteAtMs: last.atMs,
      revision: last.revision,
      ownWrites: line.homes.length > 0 ? succession.writesOnlyIn(line) : null,
    });
  }
  return stores.sort((a, b) => a.lastWriteAtMs - b.lastWriteAtMs);
}

export function storeTable(stores: readonly DescribedStore[]): string[] {
  if (stores.length === 0) return [];
  const rows = [
    ["STORE", "MACHINE", "DIRECTORY", "LAST WRITE", "OWN WRITES"],
    ...stores.map(({ id, machine, directory, unknown, lastWriteAtMs, ownWrites }) => [
      id,
      ...[machine, directory].map((text) =>
        text === null ? `(${unknown})` : escaped(Buffer.from(text)),
      ),
      new Date(lastWriteAtMs).toISOString(),
      `${ownWrites ?? "?"}`,
    ]),
  ];
  const widths = rows[0]!.map((_, at) => Math.max(...rows.map((row) => row[at]!.length)));
  const lines = rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at]!))
      .join("  ")
      .trimEnd(),
  );
  return ["", ...lines, ""];
}
