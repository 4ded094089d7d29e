/**
 * Bytes without a complete message that show a large one is arriving: more than the pings of an idle
 * connection, and few enough for links of a few KB a second.
 */
const arrivingBytesMin = 4 * 1024;

/** Detects a large message on its way from the node, by the bytes that the connection has received. */
export class Arrival {
  readonly #bytesReceived: (() => number | undefined) | undefined;
  #markedBytes = 0;

  constructor(bytesReceived: (() => number | undefined) | undefined) {
    this.#bytesReceived = bytesReceived;
    this.mark();
  }

  get isInProgress(): boolean {
    // A new connection counts from zero.
    return Math.abs((this.#bytesReceived?.() ?? 0) - this.#markedBytes) >= arrivingBytesMin;
  }

  /** Counts only the bytes that arrive from now on. */
  mark(): void {
    this.#markedBytes = this.#bytesReceived?.() ?? 0;
  }
}
