import type { DirectoryStart } from "./ports/storage-engine.js";

/** Of each earlier start, so many hexadecimal digits of its nonce are kept. */
const digits = 6;
/** They are a part of every handshake, so only the newest are kept. */
const startsMax = 64;
const wellFormed = new RegExp(`^(?:[0-9a-f]{${digits}}){1,${startsMax}}$`);

/** The start that follows `last` in the same directory, or its first one. */
export function startAfter(last: DirectoryStart | undefined, nonce: string): DirectoryStart {
  if (last === undefined) return { count: 1, nonce };
  const lineage = last.nonce.slice(0, digits) + (last.lineage ?? "");
  return { count: last.count + 1, nonce, lineage: lineage.slice(0, digits * startsMax) };
}

/** A start with the lineage that a peer has sent; what is none is left out. */
export function withLineage(start: DirectoryStart, lineage: unknown): DirectoryStart {
  return typeof lineage === "string" && wellFormed.test(lineage) ? { ...start, lineage } : start;
}

/** Whether a directory went through `earlier` before `start`; `undefined` if its lineage is too short to tell. */
export function descendsFrom(start: DirectoryStart, earlier: DirectoryStart): boolean | undefined {
  if (start.count <= earlier.count) return false;
  const at = (start.count - earlier.count - 1) * digits;
  const kept = start.lineage?.slice(at, at + digits) ?? "";
  return kept === "" ? undefined : earlier.nonce.startsWith(kept);
}
