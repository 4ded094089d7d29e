import type { Clock, Random } from "@d-engine/core";
import { RETRY_PAUSE_FIRST_MS, RETRY_PAUSE_MAX_MS } from "../api/retry.js";
import type { ClientTransport } from "../protocol/client-transport.js";

export interface ReconnectPaceOptions {
  /** Knows whether there is a connection to an address. */
  readonly transport: Pick<ClientTransport, "isConnected">;
  readonly clock: Clock;
  readonly random: Random;
  /** Milliseconds in a row without a stream, after which there is no further attempt. */
  readonly timeoutMs: number;
}

/** A stream that has lived this long is replaced at once when it breaks. */
const steadyMs = 1_000;

/**
 * Where and when the next attempt at a stream is made. It begins anywhere, so that clients spread over the nodes.
 * Then each address has its turn, those with a connection first: members that have moved leave others behind, at
 * which nobody is. Pauses double while attempts fail, and there is an end when they have failed for too long.
 */
export class ReconnectPace {
  readonly #options: ReconnectPaceOptions;
  /** Addresses that had their turn since a stream has lived for long. */
  readonly #tried = new Set<string>();
  #last: string | undefined;
  #failures = 0;
  #reachedMs = 0;
  /** Since when there is no stream; `undefined` while there is one. */
  #lostSinceMs: number | undefined;

  constructor(options: ReconnectPaceOptions) {
    this.#options = options;
  }

  /** The next address is one that follows `address`, which is of no use. */
  beginBehind(address: string): void {
    this.#last = address;
    this.#tried.add(address);
  }

  /** Another one each time, while there are others. */
  nextAddress(addresses: readonly string[]): string {
    if (addresses.every((address) => this.#tried.has(address))) this.#tried.clear();
    const next =
      this.#last === undefined ? this.#any(addresses) : this.#after(this.#last, addresses);
    this.#last = next;
    this.#tried.add(next);
    return next;
  }

  #any(addresses: readonly string[]): string {
    return addresses[Math.floor(this.#options.random.next() * addresses.length)] ?? "";
  }

  #after(last: string, addresses: readonly string[]): string {
    const { transport } = this.#options;
    const others = addresses.filter((address) => address !== last && !this.#tried.has(address));
    const connected = others.filter((address) => transport.isConnected?.(address) === true);
    const wanted = connected.length === 0 ? others : connected;
    const at = addresses.indexOf(last);
    return wanted.find((address) => addresses.indexOf(address) > at) ?? wanted[0] ?? last;
  }

  /** A stream is there. */
  reached(): void {
    this.#reachedMs = this.#options.clock.nowMs();
    this.#lostSinceMs = undefined;
  }

  /** The stream that was there is gone, or the search for the first begins. */
  lost(): void {
    const nowMs = this.#options.clock.nowMs();
    if (nowMs - this.#reachedMs >= steadyMs) {
      this.#failures = 0;
      this.#tried.clear();
    }
    this.#lostSinceMs = nowMs;
  }

  /** Half of what is left: a node that does not answer leaves time for another. */
  get attemptTimeoutMs(): number {
    return Math.max(1, this.#remainingMs / 2);
  }

  /** How long to wait before the next attempt; `undefined`: there is none. */
  pauseMs(): number | undefined {
    if (this.#remainingMs <= 0) return undefined;
    const ceilingMs = Math.min(
      RETRY_PAUSE_MAX_MS,
      RETRY_PAUSE_FIRST_MS * 2 ** Math.min(this.#failures, 16),
    );
    this.#failures += 1;
    return Math.min(this.#remainingMs, (ceilingMs / 2) * (1 + this.#options.random.next()));
  }

  get #remainingMs(): number {
    const { clock, timeoutMs } = this.#options;
    if (this.#lostSinceMs === undefined) return timeoutMs;
    return this.#lostSinceMs + timeoutMs - clock.nowMs();
  }
}
