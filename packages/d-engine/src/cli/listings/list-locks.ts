import { type PlaceEntry, type QueueEntry, readLocks } from "@d-engine/console/internal";
import type { CliIo } from "../cli-io.js";
import type { ExitCode } from "../exit-codes.js";
import { jsonBytes, textOf } from "../printable.js";
import type { RemoteOptions } from "../remote-options.js";
import { PROCESS_TITLES, printListing, processCells } from "./print-listing.js";
import { table, timeCell } from "./table.js";

const TITLES = [
  ...["KIND", "NAME", "STATE", ...PROCESS_TITLES],
  ...["TOKEN", "LEASE", "EXPIRES", "SINCE", "VALUE"],
];
/** `readLocks` already limits the keys that it reads. */
export const everything = {
  queuesMax: Number.POSITIVE_INFINITY,
  placesMax: Number.POSITIVE_INFINITY,
};

export function listLocks(prefix: string, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  return printListing(options, io, async (store) => {
    const { queues, more } = await readLocks(store, { prefix, ...everything });
    const rows = queues.flatMap((queue) => queue.places.map((place) => rowOf(queue, place)));
    const none = more ? "no locks among the keys that were read" : "nothing is held";
    const lines = rows.length === 0 ? [none] : table(TITLES, rows);
    return { json: { locks: queues.map(jsonQueue) }, lines, more };
  });
}

function rowOf({ kind, name, limit }: QueueEntry, place: PlaceEntry): readonly string[] {
  const { holds, since, process, token, lease, remainingMs, valueBytes } = place;
  const value = Buffer.from(place.value, "base64");
  const isWhole = value.length === valueBytes;
  return [
    kind === "semaphore" ? `${kind}(${limit})` : kind,
    name,
    holds ? (kind === "election" ? "leads" : "holds") : "waits",
    ...processCells(process),
    String(token),
    String(lease),
    remainingMs === null ? "" : `in ${Math.ceil(remainingMs / 1_000)}s`,
    timeCell(since),
    (isWhole ? textOf(value) : undefined) ?? `(${valueBytes} bytes)`,
  ];
}

function jsonQueue({ kind, name, limit, places }: QueueEntry): object {
  const holders = places.filter(({ holds }) => holds).map(jsonPlace);
  return { kind, name, limit, holders, waiters: places.slice(holders.length).map(jsonPlace) };
}

export function jsonPlace(place: PlaceEntry): object {
  const { process, since, token, lease, remainingMs, value, valueBytes } = place;
  const bytes = Buffer.from(value, "base64");
  // Omit a long value rather than give a script a part of it.
  const whole = bytes.length === valueBytes ? jsonBytes("value", bytes) : {};
  return {
    process,
    since: since === null ? null : new Date(since).toISOString(),
    token,
    lease,
    remainingMs,
    valueBytes,
    ...whole,
  };
}
