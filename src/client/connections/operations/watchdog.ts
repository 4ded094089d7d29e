import type { Clock, Timer } from "../../../base/ports/clock.ts";

export interface WatchdogSetup {
  readonly clock: Clock;
  readonly silenceTimeoutMs: number;
  readonly idleTimeoutMs: number;
  /** Returns the received byte count, so that a large message is not mistaken for silence. */
  readonly bytesReceived?: (() => number | undefined) | undefined;
  /** Whether any responses are pending. */
  readonly hasPendingCalls: () => boolean;
  /** Called after half the silence timeout, to ping the peer. */
  readonly onQuiet: () => void;
  readonly onSilent: () => void;
  readonly onIdle: () => void;
  /** Called on every tick, four times per `silenceTimeoutMs`. */
  readonly onTick?: (() => void) | undefined;
}

/** Ticks per silence timeout. */
const ticksPerTimeout = 4;
/**
 * Receiving this many bytes without a complete message means that a large one is arriving. The
 * threshold is above idle ping traffic but low enough for links of a few KB/s.
 */
const arrivingBytesMin = 4 * 1024;

/**
 * Detects a peer that is silent while responses are pending, and a stream that is idle. It counts
 * ticks instead of elapsed time: after a local stall, pending input is read before the next tick,
 * so the stall is not mistaken for silence.
 */
export class Watchdog {
  readonly #setup: WatchdogSetup;
  readonly #intervalMs: number;
  #timer: Timer | undefined;
  #silentTicks = 0;
  #bytes: number | undefined;
  #bytesWhenHeard = 0;
  #idleTicks = 0;

  constructor(setup: WatchdogSetup) {
    this.#setup = setup;
    this.#intervalMs = Math.max(1, setup.silenceTimeoutMs / ticksPerTimeout);
    this.heard();
  }

  /** Whether a large message has been arriving since the last call of `heard`. */
  get isReceiving(): boolean {
    // The count restarts at zero on a new connection.
    const bytes = this.#setup.bytesReceived?.() ?? 0;
    return Math.abs(bytes - this.#bytesWhenHeard) >= arrivingBytesMin;
  }

  start(): void {
    this.#timer = this.#setup.clock.setTimer(this.#intervalMs, () => {
      this.start();
      this.#tick();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Records that the peer sent something. */
  heard(): void {
    this.#silentTicks = 0;
    this.#bytesWhenHeard = this.#setup.bytesReceived?.() ?? 0;
  }

  /** Records a new call, which resets the idle count. */
  used(): void {
    this.#idleTicks = 0;
  }

  #tick(): void {
    const {
      hasPendingCalls: isOwed,
      idleTimeoutMs,
      onQuiet,
      onSilent,
      onIdle,
      onTick,
    } = this.#setup;
    onTick?.();
    const bytes = this.#setup.bytesReceived?.();
    if (bytes !== this.#bytes) this.#silentTicks = 0;
    this.#bytes = bytes;
    if (isOwed()) {
      this.#silentTicks += 1;
      if (this.#silentTicks >= ticksPerTimeout) onSilent();
      else if (this.#silentTicks * 2 >= ticksPerTimeout) onQuiet();
      return;
    }
    this.#silentTicks = 0;
    this.#idleTicks += 1;
    if (this.#idleTicks * this.#intervalMs >= idleTimeoutMs) onIdle();
  }
}
