/** Ten years. A longer TTL is probably a unit mistake, and could overflow cluster time. */
export const LEASE_TTL_MS_MAX = 10 * 365 * 24 * 3_600_000;

/** Minimum session TTL. A shorter session could expire between a busy client's keep-alives. */
export const SESSION_TTL_MS_MIN = 1_000;

/**
 * Default key limit per lease, so that any lease's keys can expire in one command. It is checked at
 * apply time, so it must be identical on all nodes.
 */
export const LEASE_KEYS_MAX = 1_000;

/** Upper bound for a lease's key limit. Its keys are sorted in one step when it ends. */
export const LEASE_KEYS_MOST = 100_000;

/** Maximum aliases kept for ended leases, since compaction drops them all without yielding. */
export const ENDED_ALIASES_MAX = 20_000;

/** Limits for one `expire` command, so that it does not hold up later commands for long. */
export const EXPIRE_LEASES_MAX = 256;
export const EXPIRE_KEYS_MAX = 1_000;
/** The keys and values of one command, which a watch gets at once. Only the proposer checks this. */
export const EXPIRE_BYTES_MAX = 2 * 1024 * 1024;
