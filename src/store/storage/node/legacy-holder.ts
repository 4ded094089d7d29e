import { existsSync, readdirSync, readFileSync } from "node:fs";
import { LOCK_NAME } from "../directory/data-directory.ts";
import { bestEffort } from "./at-exit.ts";
import { HOLDER_NAME, LEGACY_HOLDER_NAME, parseRecord } from "./holder-record.ts";
import type { PinnedDirectory } from "./pinned-directory.ts";
import { replaceFileSync } from "./replace-file.ts";

/*
 * Version 0.2.0 finds the host process through `lock/holder.json`, and with `mayHost: false` does
 * not even connect without that file. But nodemon restarts a program whenever a `.json` file
 * changes. So the file is written once and left in place, and is updated only while a 0.2.0 process
 * is connected as a guest.
 */

/** Socket name of a guest process that runs version 0.2.0. Later versions add a leading letter. */
const legacyGuest = /^[0-9a-f]{16}\.guest$/;

/** Writes `holder.json`, unless this version has already written it. */
export function ensureLegacyHolder(directory: PinnedDirectory): void {
  bestEffort(() => {
    const path = directory.resolve(pathOf(directory, LEGACY_HOLDER_NAME));
    const isOurs = existsSync(path) && parseRecord(readFileSync(path, "utf8")).lock !== undefined;
    if (!isOurs) copyRecord(directory);
  });
}

/** Updates `holder.json` if any guest process runs version 0.2.0, and returns whether one does. */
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
