import type { DirectoryStart } from "./ports/storage-engine.ts";

/** How many hexadecimal digits of each earlier incarnation's nonce are kept. */
const digits = 6;
/**
 * How many earlier incarnations to keep. The list is sent in every handshake. A count alone would
 * not reveal a restored directory, because restarts bring the count ahead again.
 */
const startsMax = 64;
const wellFormed = new RegExp(`^(?:[0-9a-f]{${digits}}){1,${startsMax}}$`);

/** Returns the incarnation that follows `last` in the same directory, or else the first one. */
export function startAfter(last: DirectoryStart | undefined, nonce: string): DirectoryStart {
  if (last === undefined) return { count: 1, nonce };
  const lineage = last.nonce.slice(0, digits) + (last.lineage ?? "");
  return { count: last.count + 1, nonce, lineage: lineage.slice(0, digits * startsMax) };
}

/** Adds the lineage sent by a peer to `start`, ignoring it if it is malformed. */
export function withLineage(start: DirectoryStart, lineage: unknown): DirectoryStart {
  return typeof lineage === "string" && wellFormed.test(lineage) ? { ...start, lineage } : start;
}

/** Whether `start` descends from `earlier`, or `undefined` if its lineage is too short to tell. */
export function descendsFrom(start: DirectoryStart, earlier: DirectoryStart): boolean | undefined {
  if (start.count <= earlier.count) return false;
  const at = (start.count - earlier.count - 1) * digits;
  const kept = start.lineage?.slice(at, at + digits) ?? "";
  return kept === "" ? undefined : earlier.nonce.startsWith(kept);
}
