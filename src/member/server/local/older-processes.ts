import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import { COUNTER_LEVEL, EXCHANGE_LEVEL } from "../../../store/kv/commands.ts";
import { bestEffort } from "../../../store/storage/node/at-exit.ts";
import { type LocalSystem, processExists } from "../../../store/storage/node/local-system.ts";
import { probeSocket } from "../../../store/storage/node/probe-socket.ts";
import { errnoOf } from "../../../store/storage/storage-errors.ts";
import {
  guestEnding,
  isOlderGuestId,
  leasesEnding,
  ownHeader,
  parseHeader,
  predatesCounters,
  readLeaseList,
} from "./lease-list.ts";

/**
 * Refuses the first exchange or addition while a process that cannot apply it shares the directory,
 * because that process could not take over afterwards. Workers and counters use transactions meanwhile,
 * and ask again every ten seconds.
 */
export function objectionOfOlderProcesses(
  level: number,
  lockDirectory: string,
  { pinned }: LocalSystem,
): EngineError | undefined {
  if (level < EXCHANGE_LEVEL) return undefined;
  const directory = pinned?.resolve(lockDirectory) ?? lockDirectory;
  const older = level < COUNTER_LEVEL ? withoutExchanges(directory) : withoutCounters(directory);
  if (older === undefined) return undefined;
  const message = `this operation needs feature level ${level}, which ${older} does not support`;
  return new EngineError("VERSION_MISMATCH", message);
}

function withoutCounters(directory: string): string | undefined {
  const isOlder = (name: string): boolean =>
    name.endsWith(guestEnding) && predatesCounters(name.slice(0, -guestEnding.length));
  try {
    return readdirSync(directory).some(isOlder) ? "a process of 0.5.0 or earlier" : undefined;
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return isMissing(error) ? undefined : "a process that cannot be listed";
  }
}

function withoutExchanges(directory: string): string | undefined {
  let older: number | undefined;
  // A process may exit, and remove its list, at any moment.
  bestEffort(() => {
    for (const name of readdirSync(directory)) {
      if (!name.endsWith(leasesEnding)) continue;
      bestEffort(() => {
        const [line = ""] = readFileSync(join(directory, name), "utf8").split("\n", 1);
        const { pid, label, isCandidate } = parseHeader(line);
        if (label !== undefined && isCandidate === undefined) older = pid;
      });
    }
  });
  return older === undefined ? undefined : `process ${older}`;
}

/**
 * Whether a live process of 0.2.0 or 0.3.0 shares the directory; 0.1.0 cannot share one. Resolves to
 * true if that cannot be ruled out, and never rejects because of a file or socket.
 */
export async function hasOlderProcesses(
  lockDirectory: string,
  system: LocalSystem,
): Promise<boolean> {
  const names = await system.files
    .readdir(lockDirectory)
    .catch((error: unknown) => (isMissing(error) ? [] : undefined));
  if (names === undefined) return true;
  for (const name of names) {
    const id = name.slice(0, -guestEnding.length);
    if (!name.endsWith(guestEnding) || !isOlderGuestId(id)) continue;
    // A process removes its socket when it leaves, which it may do at any moment.
    if (await mayBeAlive(join(lockDirectory, id), system).catch((error) => !isMissing(error))) {
      return true;
    }
  }
  return false;
}

/** `guest` is the path of the socket and the lease list, without the file extension. */
async function mayBeAlive(guest: string, system: LocalSystem): Promise<boolean> {
  const state = await probeSocket(guest + guestEnding, system);
  if (state !== "unreachable") return state !== "dead";
  // An exiting process replaces its socket with an empty file. Its pid may have been reused since.
  const left = await system.files.lstat(guest + guestEnding);
  if (left.isFile() && left.size === 0) return false;
  const { pid, pidNamespace } = await readLeaseList(guest + leasesEnding, system);
  if (pid === undefined || pidNamespace !== (await ownHeader(system)).pidNamespace) return true;
  return processExists(pid, system);
}

function isMissing(error: unknown): boolean {
  return errnoOf(error) === "ENOENT";
}
