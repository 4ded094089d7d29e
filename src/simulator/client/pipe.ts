import type { Network } from "../network/network.ts";
import type { World } from "../world/world.ts";

export interface PipeSetup {
  readonly world: World;
  readonly network: Network;
  readonly from: number;
  readonly to: number;
  /** The sender's current world time. */
  readonly nowMs: () => number;
  /** Decides whether the next message is lost, which breaks the connection. */
  readonly loses: () => boolean;
  readonly onLoss: () => void;
}

/** The TCP-like retransmission backoff over a cut link. */
const resendFirstMs = 200;
const resendMaxMs = 3_000;

/**
 * One direction of a connection, with ordered, exactly-once delivery. A cut link holds all messages
 * until it heals, so a request may take effect long after its caller timed out.
 */
export class Pipe {
  readonly #setup: PipeSetup;
  readonly #inFlight: (() => void)[] = [];
  /** The number of in-flight messages whose delay has elapsed. */
  #due = 0;
  #lastArrivalMs = 0;
  #resendMs = resendFirstMs;
  #isStuck = false;
  #closed = false;

  constructor(setup: PipeSetup) {
    this.#setup = setup;
  }

  push(arrive: () => void): void {
    if (this.#closed) return;
    const { world, network, from, to, nowMs, loses, onLoss } = this.#setup;
    this.#inFlight.push(loses() ? onLoss : arrive);
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, nowMs() + network.delayMs(from, to));
    world.scheduleAt(this.#lastArrivalMs, () => {
      this.#due += 1;
      if (!this.#isStuck) this.#deliver();
    });
  }

  /** Drops all in-flight and future messages. */
  close(): void {
    this.#closed = true;
    this.#inFlight.length = 0;
  }

  #deliver(): void {
    const { world, network, from, to } = this.#setup;
    while (this.#due > 0 && !this.#closed) {
      if (network.isCut(from, to)) {
        network.counters.cut += 1;
        this.#isStuck = true;
        world.schedule(this.#resendMs, () => {
          this.#isStuck = false;
          this.#deliver();
        });
        this.#resendMs = Math.min(resendMaxMs, 2 * this.#resendMs);
        return;
      }
      this.#resendMs = resendFirstMs;
      this.#due -= 1;
      this.#inFlight.shift()?.();
    }
  }
}
