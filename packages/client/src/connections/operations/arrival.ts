/**
 * Receiving this many bytes without a complete message means that a large one is arriving. The
 * threshold is above idle ping traffic but low enough for links of a few KB/s.
 */
const arrivingBytesMin = 4 * 1024;

/** Detects that a large message is arriving, from the connection's received byte count. */
export class Arrival {
  readonly #bytesReceived: (() => number | undefined) | undefined;
  #markedBytes = 0;

  constructor(bytesReceived: (() => number | undefined) | undefined) {
    this.#bytesReceived = bytesReceived;
    this.mark();
  }

  get isInProgress(): boolean {
    // The count restarts at zero on a new connection.
    return Math.abs((this.#bytesReceived?.() ?? 0) - this.#markedBytes) >= arrivingBytesMin;
  }

  /** Counts only the bytes that arrive from now on. */
  mark(): void {
    this.#markedBytes = this.#bytesReceived?.() ?? 0;
  }
}
