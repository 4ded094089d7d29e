import type { Logger } from "../../../base/ports/logger.ts";

const peersMax = 64;
const linesPerWindowMax = 20;
const windowMs = 60_000;

/**
 * Logs a warning about a peer only once, unless its text changes or the peer recovers in between.
 * Remote callers control their node id and part of the text, so both the number of peers remembered
 * and the lines per minute are limited.
 */
export class PeerWarnings {
  readonly #logger: Logger;
  readonly #nowMs: () => number;
  readonly #last = new Map<number | string, string>();
  #windowEndsMs = Number.NEGATIVE_INFINITY;
  #lines = 0;
  #suppressed = 0;

  constructor(logger: Logger, nowMs: () => number) {
    this.#logger = logger;
    this.#nowMs = nowMs;
  }

  /** `peer` is a node ID or an address. */
  warn(peer: number | string, line: string): void {
    if (this.#last.get(peer) === line) return;
    if (!this.#takeLine()) {
      this.#suppressed++;
      return;
    }
    this.#last.delete(peer);
    this.#last.set(peer, line);
    const [oldest] = this.#last.keys();
    if (oldest !== undefined && this.#last.size > peersMax) this.#last.delete(oldest);
    const skipped = this.#suppressed;
    this.#suppressed = 0;
    this.#logger.warn(skipped === 0 ? line : `${line} (${skipped} similar warnings suppressed)`);
  }

  /** Marks the peer as recovered, so that its next problem is logged again. */
  clear(peer: number | string): void {
    this.#last.delete(peer);
  }

  #takeLine(): boolean {
    const nowMs = this.#nowMs();
    if (nowMs >= this.#windowEndsMs) {
      this.#windowEndsMs = nowMs + windowMs;
      this.#lines = 0;
    }
    return ++this.#lines <= linesPerWindowMax;
  }
}
