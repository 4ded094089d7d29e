/**
 * The flow-control window for each stream and connection. It caps throughput at one window per
 * round trip, or 20 MiB/s at 100 ms. It also bounds a stalled reader's memory and the data that a
 * ping can queue after. On a slow link, a larger window could delay pings beyond the silence
 * timeout.
 * @internal
 */
export const WINDOW_BYTES = 2 * 1024 * 1024;
