/**
 * Milliseconds that `close` and its kin try to give something back to the cluster. When no node answers,
 * its lease ends by itself.
 * @internal
 */
export const RELEASE_TIMEOUT_MS = 1_500;
