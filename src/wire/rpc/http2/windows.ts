/**
 * The flow-control window for each stream and connection. It caps throughput at one window per
 * round trip, or 20 MiB/s at 100 ms. It also bounds the memory used by a stalled reader and the
 * amount of data that can be queued ahead of a ping. On a slow link, a larger window could delay
 * pings beyond the silence timeout.
 * @internal
 */
export const WINDOW_BYTES = 2 * 1024 * 1024;
