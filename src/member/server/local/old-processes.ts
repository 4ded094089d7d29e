/* Refuses to share a directory with a process of a release before 0.6.0 (rule: oldest-release). */
import { join } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import type { LocalSystem } from "../../../store/storage/node/local-system.ts";
import { probeSocket } from "../../../store/storage/node/probe-socket.ts";
import { errnoOf } from "../../../store/storage/storage-errors.ts";
import { guestEnding, leasesEnding, readLeaseList } from "./lease-list.ts";

/** The socket of a process of 0.2.0 to 0.5.0; see `lease-list.ts`. */
const oldGuest = /^(?:g?[0-9a-f]{16}|g[0-9a-f]{15}x)\.guest$/;

const advice =
  "runs a d-engine older than 0.6.0, which cannot share a directory with a release after 0.6.0: " +
  "stop that process first, or upgrade all processes through 0.6.0";

export function oldProcessError(pid: number | undefined, dataDir: string): EngineError {
  const who = pid === undefined ? "a process" : `process ${pid}`;
  return new EngineError("VERSION_MISMATCH", `${who} uses ${dataDir} and ${advice}`);
}

/** Whether `error` quotes an `oldProcessError`. A client's search for its node keeps only the text. */
export function mentionsOldProcess(error: unknown): boolean {
  return error instanceof Error && error.message.includes(advice);
}

/**
 * A socket that a dead process has left behind does not count.
 *
 * @throws EngineError `VERSION_MISMATCH` if a living process of an old release uses the directory
 */
export async function refuseOldProcesses(
  dataDir: string,
  lockDirectory: string,
  system: LocalSystem,
): Promise<void> {
  const names = await system.files.readdir(lockDirectory).catch((error: unknown) => {
    if (errnoOf(error) === "ENOENT") return [];
    throw error;
  });
  for (const name of names.filter((one) => oldGuest.test(one))) {
    const guest = join(lockDirectory, name.slice(0, -guestEnding.length));
    const state = await probeSocket(guest + guestEnding, system);
    if (state !== "alive" && state !== "unknown") continue;
    throw oldProcessError((await readLeaseList(guest + leasesEnding, system)).pid, dataDir);
  }
}
