import type { Socket } from "node:net";
import { throttledLog } from "./throttled-log.js";

export interface GateBounds {
  readonly max: number;
  readonly perAddressMax: number;
  /** The settings' names, for whoever reads the log. */
  readonly names: { readonly max: string; readonly perAddressMax: string };
}

export interface GateSetup extends GateBounds {
  readonly nowMs: () => number;
  /** Told of refusals, at most once in ten seconds. */
  readonly onNotice: (line: string) => void;
  /** Told of each refusal: from where, and the name of the bound. */
  readonly onRefused?: ((refused: RefusedConnection) => void) | undefined;
}

/** A connection that was closed because there were too many. */
export interface RefusedConnection {
  /** Whom it came from. */
  readonly address: string;
  /** The setting that it exceeded. */
  readonly limit: string;
}

export interface GateMetrics {
  readonly open: number;
  readonly refused: number;
  readonly refusedOfAddress: number;
}

/**
 * Counts the connections of one port, in total and by address. One beyond a bound is closed as soon
 * as it is there: whoever has too many must not cost others theirs. It is told nothing: HTTP/2 has reasons
 * only for who was greeted, and a client counts a greeted connection as one that takes calls, so that a
 * write which surely had no effect would end as unknown. Clients know this end by its speed.
 */
export class ConnectionGate {
  readonly #setup: GateSetup;
  readonly #byAddress = new Map<string, number>();
  #open = 0;
  #refused = 0;
  #refusedOfAddress = 0;
  readonly #warn: (line: string) => void;

  constructor(setup: GateSetup) {
    this.#setup = setup;
    this.#warn = throttledLog(setup.nowMs, setup.onNotice);
  }

  /** Counts the socket until it is closed. False: it is one too many, and the caller's to close. */
  admit(socket: Socket): boolean {
    const address = socket.remoteAddress ?? "";
    const ofAddress = this.#byAddress.get(address) ?? 0;
    const { max, perAddressMax, names } = this.#setup;
    if (this.#open >= max) {
      this.#refused += 1;
      this.#setup.onRefused?.({ address, limit: names.max });
      this.#warn(`${max} connections are open (${names.max}); that of ${address} was closed`);
      return false;
    }
    if (ofAddress >= perAddressMax) {
      this.#refusedOfAddress += 1;
      this.#setup.onRefused?.({ address, limit: names.perAddressMax });
      this.#warn(
        `${address} has ${perAddressMax} connections open (${names.perAddressMax}); one more was closed`,
      );
      return false;
    }
    this.#open += 1;
    this.#byAddress.set(address, ofAddress + 1);
    socket.once("close", () => this.#leave(address));
    return true;
  }

  metrics(): GateMetrics {
    return { open: this.#open, refused: this.#refused, refusedOfAddress: this.#refusedOfAddress };
  }

  #leave(address: string): void {
    this.#open -= 1;
    const left = (this.#byAddress.get(address) ?? 1) - 1;
    if (left === 0) this.#byAddress.delete(address);
    else this.#byAddress.set(address, left);
  }
}
