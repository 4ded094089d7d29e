import { join } from "node:path";
import type { LocalSystem } from "@d-engine/storage";
import { probeSocket } from "@d-engine/storage/internal";
import { guestEnding, leasesEnding, readLeaseList } from "./lease-list.js";

/** A process that uses a shared directory. */
export interface Sharer {
  /** The text that the process gave to `Presence.introduce`. Version 0.2.0 records none. */
  readonly label: string | undefined;
}

/**
 * Lists up to `limit` live processes that share a directory, including the host. The kernel answers
 * for each of them, so a process that is busy or suspended is listed too.
 */
export async function listSharers(
  lockDirectory: string,
  system: LocalSystem,
  limit: number,
): Promise<Sharer[]> {
  const sharers: Sharer[] = [];
  for (const name of await system.files.readdir(lockDirectory)) {
    if (sharers.length === limit) break;
    if (!name.endsWith(guestEnding)) continue;
    const guest = join(lockDirectory, name.slice(0, -guestEnding.length));
    const state = await probeSocket(guest + guestEnding, system);
    if (state === "dead" || state === "unreachable") continue;
    const { label } = await readLeaseList(guest + leasesEnding, system);
    sharers.push({ label });
  }
  return sharers;
}
