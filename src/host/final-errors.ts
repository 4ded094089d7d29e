import type { EngineErrorCode } from "../base/errors.ts";

/** The errors of a node that no restart of the same program can fix. */
export const FINAL_CODES: ReadonlySet<EngineErrorCode> = new Set([
  "INVALID_REQUEST",
  "DATA_CORRUPTION",
  // Restarting after this error would silently create an empty store.
  "DATA_DIR_LOST",
  "VERSION_MISMATCH",
  "STORAGE_PERMISSION_DENIED",
  "NODE_REMOVED",
  "NODE_REPLACED",
]);
