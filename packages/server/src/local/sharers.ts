import { join } from "node:path";
import type { LocalSystem } from "@d-engine/storage";
import { probeSocket } from "@d-engine/storage/internal";
import { guestEnding, leasesEnding, readLeaseList } from "./lease-list.js";

/** A process that uses a shared directory. */
export interface Sharer {
  /** The text that the process gave to `Presence.introduce`. Version 0.2.0 records none. */
  readonly label: string | undefined;
  /** Whether the process has said that it takes over when the host exits. */
  readonly isCandidate: boolean;
  /** Set if the process would serve other machines as the host. */
  readonly listens?: true;
}

/**
 * Lists up to `limit` live processes that share a directory, including the host. The kernel answers
 * for each of them, so a process that is busy or suspended is listed too.
 */
export async function listSharers(
  lockDirectory: string,
  system: LocalSystem,
  limit: number,
  isWanted: (sharer: Sharer) => boolean = () => true,
): Promise<Sharer[]> {
  const sharers: Sharer[] = [];
  for (const name of await system.files.readdir(lockDirectory)) {
    if (sharers.length === limit) break;
    if (!name.endsWith(guestEnding)) continue;
    const guest = join(lockDirectory, name.slice(0, -guestEnding.length));
    const { label, isCandidate, listens } = await readLeaseList(guest + leasesEnding, system);
    const sharer = { label, isCandidate: isCandidate === true, ...(listens && { listens }) };
    if (!isWanted(sharer)) continue;
    const state = await probeSocket(guest + guestEnding, system);
    if (state === "alive" || state === "unknown") sharers.push(sharer);
  }
  return sharers;
}
