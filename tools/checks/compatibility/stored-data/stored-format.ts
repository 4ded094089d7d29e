import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The format that a data directory's `identity.json` declares. */
export function storedFormat(dataDir: string): number {
  return JSON.parse(readFileSync(join(dataDir, "identity.json"), "utf8")).format;
}

export function hasCheckpoint(dataDir: string): boolean {
  const pages = join(dataDir, "pages");
  return existsSync(pages) && readdirSync(pages).some((name) => name.endsWith(".root"));
}
