import type { Clock } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import { RETRY_PAUSE_FIRST_MS, RETRY_PAUSE_MAX_MS } from "../api/retry.ts";
import type { ClientTransport } from "../protocol/client-transport.ts";

export interface ReconnectPaceOptions {
  /** Reports which addresses are connected. */
  readonly transport: Pick<ClientTransport, "isConnected">;
  readonly clock: Clock;
  readonly random: Random;
  /** Attempts stop after this long without a stream. */
  readonly timeoutMs: number;
  /** Returns a time before which the timeout does not begin to count. */
  readonly pausedUntilMs?: (() => number) | undefined;
  /** See `ClientPorts.onStalled`. */
  readonly onStalled?: (() => void) | undefined;
}

/** The backoff is reset if a stream lasted this long. */
const steadyMs = 1_000;

/**
 * Chooses the address and delay for each attempt to open a stream. Starts at a random address to
 * spread clients across the nodes, then cycles through the rest. Connected addresses come first,
 * because members that move leave dead addresses behind. Backs off exponentially until the timeout.
 */
export class ReconnectPace {
  readonly #options: ReconnectPaceOptions;
  /** Addresses tried since the last long-lived stream. */
  readonly #tried = new Set<string>();
  #last: string | undefined;
  #failures = 0;
  #reachedMs = 0;
  /** When the stream was lost, or `undefined` while connected. */
  #lostSinceMs: number | undefined;

  constructor(options: ReconnectPaceOptions) {
    this.#options = options;
  }

  /** Makes the next attempt skip `address` and start after it. */
  startAfter(address: string): void {
    this.#last = address;
    this.#tried.add(address);
  }

  /** Returns a different address each time, if there is more than one. */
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

  /** Records that a stream was established. */
  reached(): void {
    this.#reachedMs = this.#options.clock.nowMs();
    this.#lostSinceMs = undefined;
  }

  /** Records that the stream was lost, or that the first attempt is starting. */
  lost(): void {
    const nowMs = this.#options.clock.nowMs();
    if (nowMs - this.#reachedMs >= steadyMs) {
      this.#failures = 0;
      this.#tried.clear();
    }
    this.#lostSinceMs = nowMs;
  }

  /** Half the remaining time, so that an unresponsive node leaves time to try another. */
  get attemptTimeoutMs(): number {
    return Math.max(1, this.#remainingMs / 2);
  }

  /** Returns the delay before the next attempt, or `undefined` if the timeout has elapsed. */
  pauseMs(): number | undefined {
    if (this.#remainingMs <= 0) return undefined;
    this.#options.onStalled?.();
    const ceilingMs = Math.min(
      RETRY_PAUSE_MAX_MS,
      RETRY_PAUSE_FIRST_MS * 2 ** Math.min(this.#failures, 16),
    );
    this.#failures += 1;
    return Math.min(this.#remainingMs, (ceilingMs / 2) * (1 + this.#options.random.next()));
  }

  get #remainingMs(): number {
    const { clock, timeoutMs, pausedUntilMs } = this.#options;
    if (this.#lostSinceMs === undefined) return timeoutMs;
    const sinceMs = Math.max(this.#lostSinceMs, pausedUntilMs?.() ?? this.#lostSinceMs);
    return sinceMs + timeoutMs - clock.nowMs();
  }
}
