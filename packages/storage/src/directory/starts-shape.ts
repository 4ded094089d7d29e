import { dataCorruption } from "../storage-errors.js";

/** Throws `DATA_CORRUPTION` unless `fields`, read from `path`, has the shape of `.starts.json`. */
export function checkStartsShape(path: string, fields: unknown): void {
  const { own, members } = fields as { readonly own?: unknown; readonly members?: unknown };
  const hasMembers = typeof members === "object" && members !== null;
  if (isStart(own) && hasMembers && Object.values(members).every(isStart)) return;
  throw dataCorruption(path, 0, "it is not a list of starts");
}

function isStart(value: unknown): boolean {
  const { count, nonce, lineage = "" } = (value ?? {}) as Record<string, unknown>;
  return Number.isSafeInteger(count) && typeof nonce === "string" && typeof lineage === "string";
}
