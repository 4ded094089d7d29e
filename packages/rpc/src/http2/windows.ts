/**
 * How much may be on its way in one stream, and in one connection, before the other side hears that it
 * arrived: what HTTP/2 calls windows. A way carries this many bytes in the time that a byte takes there and
 * back, so at 100 ms it is 20 MiB a second. It is also what a reader that stands still has in memory, and
 * what a sign of life may have to wait for: more would take a slow link longer than a silence may last.
 * @internal
 */
export const WINDOW_BYTES = 2 * 1024 * 1024;
