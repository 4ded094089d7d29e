import { join } from "node:path";
import type { LocalSystem } from "../../../store/storage/node/local-system.ts";
import { probeSocket } from "../../../store/storage/node/probe-socket.ts";
import { guestEnding, type ListHeader, leasesEnding, readLeaseList } from "./lease-list.ts";

/** A process that uses a shared directory. */
export interface Sharer extends Pick<ListHeader, "listens" | "backsUp" | "lostSettings"> {
  /** The text that the process gave to `Presence.introduce`. */
  readonly label: string | undefined;
  /** Whether the process has said that it takes over when the host exits. */
  readonly isCandidate: boolean;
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
    const list = await readLeaseList(guest + leasesEnding, system);
    const { label, isCandidate, listens, backsUp, lostSettings } = list;
    const sharer = {
      ...{ label, isCandidate: isCandidate === true },
      ...(listens && { listens }),
      ...(backsUp && { backsUp }),
      ...(lostSettings && { lostSettings }),
    };
    if (!isWanted(sharer)) continue;
    const state = await probeSocket(guest + guestEnding, system);
    if (state === "alive" || state === "unknown") sharers.push(sharer);
  }
  return sharers;
}
