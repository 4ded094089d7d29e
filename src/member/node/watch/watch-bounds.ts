/** Limits on the watches of one node. */
export interface WatchBounds {
  /** Maximum number of open watches. More are rejected with `RATE_LIMITED`. */
  readonly watchesMax: number;
  /**
   * Maximum number of unread events per watch. Above this limit, the watch ends with
   * `WATCH_BUFFER_OVERFLOW`. A revision of any length always fits, so that a resumed watch can
   * get past it.
   */
  readonly watchEventsMax: number;
  /**
   * Maximum size of the unread keys and values per watch, including previous values. One revision may
   * exceed it, but ends the watch with `COMPACTED` if its previous values also exceed 64 MiB.
   */
  readonly watchBytesMax: number;
  /** Number of events read or delivered before yielding to the event loop. */
  readonly watchSliceEvents: number;
  /** How often an idle watch reports its current revision. */
  readonly watchProgressMs: number;
}

export const WATCH_DEFAULTS: WatchBounds = Object.freeze({
  watchesMax: 20_000,
  watchEventsMax: 10_000,
  watchBytesMax: 4 * 1024 * 1024,
  watchSliceEvents: 2_000,
  watchProgressMs: 10_000,
});
