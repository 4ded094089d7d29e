import { mkdirSync } from "node:fs";
import { hostname } from "node:os";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { errnoOf, isResourceShortage } from "../storage-errors.ts";
import { bestEffort } from "./at-exit.ts";
import { type LocalSystem, localSystem, platformOf } from "./local-system.ts";

/** Identifies a running machine. */
export interface Machine {
  /** Stays the same when the host name or the clock changes. */
  readonly id: string;
  readonly name: string;
}

export async function thisMachine(system: LocalSystem = localSystem): Promise<Machine> {
  const name = hostname();
  const { sharedTemp } = platformOf(system);
  // Any Unix may have a /proc. On Windows, that path would be a folder that any user can create.
  const bootId = sharedTemp === undefined ? undefined : await readBootId(system);
  if (bootId !== undefined) return { id: bootId, name };
  const marker = sharedTemp && markerId(`${sharedTemp}/d-engine-machine`);
  return { id: marker ?? name, name };
}

async function readBootId({ files }: LocalSystem): Promise<string | undefined> {
  try {
    return (await files.readFile("/proc/sys/kernel/random/boot_id", "utf8")).trim();
  } catch (error) {
    if (errnoOf(error) === undefined || isResourceShortage(error)) throw error;
    return undefined;
  }
}

/**
 * A substitute for a missing boot ID: the inode and creation time of an empty directory that all
 * users share. If it is removed, a takeover may be delayed by one heartbeat timeout.
 */
function markerId(markerPath: string): string | undefined {
  let id: string | undefined;
  bestEffort(() => mkdirSync(markerPath));
  bestEffort(() => {
    const { ino, mtimeNs } = filesSync.lstat(markerPath, { bigint: true });
    id = `${ino}-${mtimeNs}`;
  });
  return id;
}
