import {
  type LockEntry,
  type LockInfo,
  listLocks as readLocks,
} from "../../coordination/lock/list-locks.ts";
import type { CliIo } from "../cli-io.ts";
import type { ExitCode } from "../exit-codes.ts";
import { jsonBytes, textOf } from "../printable.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { PROCESS_TITLES, printListing, processCells } from "./print-listing.ts";
import { table, timeCell } from "./table.ts";

const TITLES = [
  ...["KIND", "NAME", "STATE", ...PROCESS_TITLES],
  ...["TOKEN", "LEASE", "EXPIRES", "FOR", "SINCE", "VALUE"],
];
/** Longer values are left out, so that a script never gets a part of one. */
const valueBytesMax = 160;

export function listLocks(prefix: string, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  return printListing(options, io, async (client) => {
    const { locks, more } = await readLocks(client, { prefix });
    const rows = locks.flatMap((lock) => [
      ...lock.holders.map((entry) => rowOf(lock, entry, holdingOf(lock))),
      ...lock.waiters.map((entry) => rowOf(lock, entry, "waits")),
    ]);
    const none = more ? "no locks among the keys that were read" : "nothing is held";
    const lines = rows.length === 0 ? [none] : table(TITLES, rows);
    return { json: { locks: locks.map(jsonLock) }, lines, more };
  });
}

function holdingOf({ kind, isStuck, waiters }: LockInfo): string {
  if (kind === "election") return "leads";
  return isStuck ? `holds (stuck? ${waiters.length} waiting)` : "holds";
}

function rowOf({ kind, name, limit }: LockInfo, entry: LockEntry, state: string): string[] {
  const { since, elapsedMs, process, token, lease, remainingMs, value } = entry;
  return [
    kind === "semaphore" ? `${kind}(${limit})` : kind,
    name,
    state,
    ...processCells(process ?? null),
    String(token),
    String(lease),
    remainingMs === undefined ? "" : `in ${Math.ceil(remainingMs / 1_000)}s unless renewed`,
    elapsedMs === undefined ? "" : elapsedCell(elapsedMs),
    timeCell(since ?? null),
    (value.length <= valueBytesMax ? textOf(value) : undefined) ?? `(${value.length} bytes)`,
  ];
}

/** Formats a duration like `45s`, `12m` or `3h`. */
function elapsedCell(ms: number): string {
  if (ms < 120_000) return `${Math.floor(ms / 1_000)}s`;
  return ms < 7_200_000 ? `${Math.floor(ms / 60_000)}m` : `${Math.floor(ms / 3_600_000)}h`;
}

function jsonLock({ kind, name, limit, holders, waiters, isStuck }: LockInfo): object {
  const entries = { holders: holders.map(jsonEntry), waiters: waiters.map(jsonEntry) };
  return { kind, name, limit, ...entries, stuck: isStuck };
}

export function jsonEntry(entry: LockEntry): object {
  const { process, since, elapsedMs, token, lease, remainingMs, value } = entry;
  return {
    process: process ?? null,
    since: since === undefined ? null : new Date(since).toISOString(),
    elapsedMs: elapsedMs ?? null,
    token,
    lease,
    remainingMs: remainingMs ?? null,
    valueBytes: value.length,
    ...(value.length <= valueBytesMax && jsonBytes("value", value)),
  };
}
