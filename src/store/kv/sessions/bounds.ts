/** Maximum unacknowledged results per session. */
export const SESSION_OUTCOMES_MAX = 1_024;

/**
 * Total size of unacknowledged results at which a session must acknowledge some before it writes
 * again. The last result may take the total over this limit.
 */
export const SESSION_BYTES_MAX = 4 * 2 ** 20;

/** Size limit for the unacknowledged results of all sessions together. */
export const SESSIONS_BYTES_MAX = 256 * 2 ** 20;
