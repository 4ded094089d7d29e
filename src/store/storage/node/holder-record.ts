import type { SmallFile } from "../../../platform/threads/files.ts";
import { errnoOf } from "../storage-errors.ts";
import { type LocalSystem, openSmall } from "./local-system.ts";
import type { Machine } from "./this-machine.ts";

/*
 * The holder of a directory lock describes itself in `lock/holder`, one line of JSON that it
 * replaces at every heartbeat. Version 0.2.0 uses `lock/holder.json` instead. That
 * record is still read, so that such a holder on another machine is not taken for dead.
 */
export const HOLDER_NAME = "holder";
const LEGACY_HOLDER_NAME = "holder.json";

export interface HolderFields {
  /** The name of the machine. */
  readonly name: string;
  readonly pid: number;
  readonly program: string;
  readonly sinceMs: number;
  /** A counter that makes each heartbeat differ from the previous one. */
  readonly beats: number;
  /** `Machine.id`. Records from version 0.2.0 lack this field and the ones below. */
  readonly machine: string;
  /** The name of the holder's lock socket. */
  readonly lock: string;
  /**
   * The ID of the data directory, used to detect a record that was copied from another directory.
   */
  readonly directory: string | undefined;
  /** Whether the holder has a `flock(2)` on the data directory. */
  readonly flock: boolean;
  /** Whether the holder sees a file system that only one machine can mount. Versions before 0.6.0 do not say. */
  readonly localDisk?: boolean;
  /** Always true. Version 0.6.0 writes no renewal files for a holder without it. */
  readonly readsRenewalFiles: boolean;
}

/** A record as read from disk. Any field may be missing, for example after a power loss. */
export interface HolderRecord extends Partial<HolderFields> {
  /** The machine's ID in a record of version 0.2.0. */
  readonly id?: string;
  readonly text: string;
  /** The time of the last heartbeat, on the file system's clock. A resting holder sets it far ahead. */
  readonly changedMs: number;
}

/**
 * Returns the holder records in the current and legacy formats, in that order. The processes that
 * wrote them may be dead.
 */
export async function readRecords(
  lockDirectory: string,
  system: LocalSystem,
): Promise<readonly HolderRecord[]> {
  const own = await readRecord(`${lockDirectory}/${HOLDER_NAME}`, system);
  const legacy = await readRecord(`${lockDirectory}/${LEGACY_HOLDER_NAME}`, system);
  // Versions 0.3.0 to 0.6.0 leave a copy of their own record there.
  const isCopy = legacy?.lock !== undefined;
  return [own, isCopy ? undefined : legacy].filter((record) => record !== undefined);
}

/**
 * Returns the record that may belong to lock socket `name`. Records from version 0.2.0 do not name
 * a socket.
 */
export function recordFor(
  records: readonly HolderRecord[],
  name: string,
): HolderRecord | undefined {
  return records.find(({ lock }) => lock === name || lock === undefined);
}

/** Returns a time at which the writer of a record was alive, even if it has dated the record ahead. */
export function lastSignOfLifeMs(record: HolderRecord, { clock }: LocalSystem): number {
  return record.changedMs > clock.wallMs() + clockSkewMsMax
    ? (record.sinceMs ?? 0)
    : record.changedMs;
}

const clockSkewMsMax = 60 * 60_000;

export function isFromMachine(record: HolderRecord, machine: Machine): boolean {
  return (record.machine ?? record.id) === machine.id;
}

/** Whether the record was written on this machine, but for another directory. */
export function isCopied(record: HolderRecord, machine: Machine, { pinned }: LocalSystem): boolean {
  if (pinned === undefined || record.directory === undefined) return false;
  return record.directory !== pinned.id && isFromMachine(record, machine);
}

/** Reopens the file on every read, which makes a network file system bypass its cache. */
async function readRecord(path: string, system: LocalSystem): Promise<HolderRecord | undefined> {
  let file: SmallFile;
  try {
    file = await openSmall(system, path);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw error;
  }
  try {
    const { mtimeMs: changedMs } = await file.stat();
    const text = await file.readFile("utf8");
    return { ...parseRecord(text), changedMs, text };
  } finally {
    await file.close();
  }
}

function parseRecord(text: string): Partial<HolderFields> {
  try {
    return { ...(JSON.parse(text) as Partial<HolderFields>) };
  } catch {
    // A torn record still shows when its writer was last alive.
    return {};
  }
}
