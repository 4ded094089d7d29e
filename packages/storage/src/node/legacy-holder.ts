import { existsSync, readdirSync, readFileSync } from "node:fs";
import { LOCK_NAME } from "../directory/data-directory.js";
import { bestEffort } from "./at-exit.js";
import { HOLDER_NAME, LEGACY_HOLDER_NAME, parseRecord } from "./holder-record.js";
import type { PinnedDirectory } from "./pinned-directory.js";
import { replaceFileSync } from "./replace-file.js";

/*
 * Processes of version 0.2.0 read their host from `lock/holder.json`, and one with `mayHost: false` does not
 * even connect without that file. But nodemon restarts a program whenever a `.json` file changes. So the
 * file is written once and stays, and is kept current only while such a process is a guest.
 */

/** Later versions put a letter in front. */
const legacyGuest = /^[0-9a-f]{16}\.guest$/;

/** Writes the file, unless one that this version wrote is there. */
export function ensureLegacyHolder(directory: PinnedDirectory): void {
  bestEffort(() => {
    const path = directory.resolve(pathOf(directory, LEGACY_HOLDER_NAME));
    const isOurs = existsSync(path) && parseRecord(readFileSync(path, "utf8")).lock !== undefined;
    if (!isOurs) copyRecord(directory);
  });
}

/** Brings the file up to date if there is a guest of version 0.2.0, and returns whether there is. */
export function updateLegacyHolder(directory: PinnedDirectory): boolean {
  let hasLegacyGuest = false;
  bestEffort(() => {
    const names = readdirSync(directory.resolve(`${directory.path}/${LOCK_NAME}`));
    hasLegacyGuest = names.some((name) => legacyGuest.test(name));
    if (hasLegacyGuest) copyRecord(directory);
  });
  return hasLegacyGuest;
}

function copyRecord(directory: PinnedDirectory): void {
  const text = readFileSync(directory.resolve(pathOf(directory, HOLDER_NAME)), "utf8");
  replaceFileSync(pathOf(directory, LEGACY_HOLDER_NAME), text, directory);
}

function pathOf({ path }: PinnedDirectory, name: string): string {
  return `${path}/${LOCK_NAME}/${name}`;
}
