import { readlinkSync } from "node:fs";
import { bestEffort } from "../../../store/storage/node/at-exit.ts";
import type { LocalSystem } from "../../../store/storage/node/local-system.ts";
import { thisMachine } from "../../../store/storage/node/this-machine.ts";
import { errnoOf } from "../../../store/storage/storage-errors.ts";

/*
 * Each process that shares a data directory has a socket `lock/ID.guest`, which lives as long as it does.
 * Next to it, `lock/ID.leases` lists the leases that end with it:
 *
 *     {"pid":12,"pidNamespace":"…","origin":"…"}     version 0.2.0 omits this line and skips it when reading
 *     4711
 *     4712
 *
 * A line without a newline is ignored, because a truncated number would name a different lease.
 *
 * The ID shows the release, even before the list is written or if the disk has no space for it:
 *
 *     0123456789abcdef      0.2.0
 *     g0123456789abcdef     0.3.0
 *     g123456789abcdefx     0.4.0 and 0.5.0; equally long, because socket paths are limited
 *     g123456789abcdefy     later releases
 */
export const guestEnding = ".guest";
export const leasesEnding = ".leases";

export function drawGuestId(system: LocalSystem): string {
  return `g${system.drawName().slice(1)}y`;
}

/** Identifies the process that wrote a lease list. */
export interface ListHeader {
  readonly pid: number;
  /** The Linux pid namespace that `pid` belongs to. */
  readonly pidNamespace: string;
  /** Identifies the machine and directory. A copied directory or disk has a different origin. */
  readonly origin: string;
  /** Names the process for operators. */
  readonly label?: string;
  /** Whether the process takes over when the host exits. Versions before 0.4.0 do not say. */
  readonly isCandidate?: boolean;
  /** Set if the process would serve other machines as the host. */
  readonly listens?: true;
  /** Set if the process would take backups as the host. */
  readonly backsUp?: true;
  /** The names of the process's settings that are not in force, if there are any. */
  readonly lostSettings?: readonly string[];
}

export interface LeaseList extends Partial<ListHeader> {
  readonly leases: ReadonlySet<number>;
}

export async function ownHeader(system: LocalSystem): Promise<ListHeader> {
  let pidNamespace = "";
  bestEffort(() => {
    pidNamespace = readlinkSync("/proc/self/ns/pid");
  });
  const origin = `${(await thisMachine(system)).id} ${system.pinned?.id ?? ""}`;
  return { pid: system.pid, pidNamespace, origin };
}

export function formatLeaseList(header: ListHeader, leases: Iterable<number>): string {
  return [JSON.stringify(header), ...leases, ""].join("\n");
}

/** Returns an empty list if there is no file, as for a process that never held a lease. */
export async function readLeaseList(path: string, { files }: LocalSystem): Promise<LeaseList> {
  const text = await files.readFile(path, "utf8").catch((error: unknown) => {
    if (errnoOf(error) === "ENOENT") return "";
    throw error;
  });
  const lines = text.split("\n").slice(0, -1);
  const leases = new Set(lines.filter((line) => /^[1-9]\d*$/.test(line)).map(Number));
  return { ...parseHeader(lines[0] ?? ""), leases };
}

export function parseHeader(line: string): Partial<ListHeader> {
  try {
    return { ...(JSON.parse(line) as Partial<ListHeader>) };
  } catch {
    return {};
  }
}
