/**
 * How long `close` and similar methods try to release a resource. If no node responds in time, the
 * resource's lease expires on its own.
 * @internal
 */
export const RELEASE_TIMEOUT_MS = 1_500;
