import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";

/**
 * Turns a stopped node's directory into one of format 1, which starts from its snapshot. Returns false
 * and changes nothing if a checkpoint is newer than that snapshot, because the log may be purged as far.
 */
export function returnToFormat1(dataDir: string, snapshotIndex: number): boolean {
  const pages = join(dataDir, "pages");
  const indexes = readdirSync(pages).map((name) => Number(/-(\d+)\.root$/.exec(name)?.[1] ?? 0));
  if (indexes.some((index) => index > snapshotIndex)) return false;
  rmSync(pages, { recursive: true });
  const path = join(dataDir, "identity.json");
  const text = readFileSync(path, "utf8");
  // The first line holds the checksum of the others.
  const rest = text.slice(text.indexOf("\n") + 1).replace(/"format": \d+/, '"format": 1');
  writeFileSync(path, `{"crc32":"${crc32(rest).toString(16).padStart(8, "0")}",\n${rest}`);
  return true;
}

export function formatOf(dataDir: string): number {
  const text = readFileSync(join(dataDir, "identity.json"), "utf8");
  return (JSON.parse(text) as { format: number }).format;
}
