/** The prefixes of the keys with `ttlMs` or `expiresAt`: within seconds, or in a day or more. */
export const EXPIRING = { soon: "expires-soon/", late: "expires-late/" };
/** A member that stops leaves a key here, which expires within seconds. */
const stopping = "_coordination/stopping/";

/** Whether a restore must bring back a key of the original. A key that is back must be unchanged. */
export function expectedBack(key: string, hasLease: boolean): "yes" | "no" | "maybe" {
  if (key.startsWith(EXPIRING.late)) return "yes";
  if (key.startsWith(EXPIRING.soon) || key.startsWith(stopping)) return "maybe";
  return hasLease ? "no" : "yes";
}
