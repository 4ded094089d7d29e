/** Returns an error's system code, such as `EIO`, if it has one. @internal */
export function errnoOf(error: unknown): string | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

const shortages: ReadonlySet<string | undefined> = new Set(["EMFILE", "ENFILE", "ENOMEM"]);
/** A chain of causes may be a cycle. */
const causesMax = 8;

/**
 * Whether an error or one of its causes shows that the process or the system is out of descriptors
 * or memory, which is usually temporary.
 */
export function isResourceShortage(error: unknown): boolean {
  for (let cause = error, depth = 0; cause && depth < causesMax; depth++) {
    if (shortages.has(errnoOf(cause))) return true;
    cause = (cause as Error).cause;
  }
  return false;
}
