import type { Socket } from "node:net";
import { throttledLog } from "./throttled-log.ts";

export interface GateLimits {
  readonly max: number;
  readonly perAddressMax: number;
  /** The names of the settings behind the limits, for log messages. */
  readonly names: { readonly max: string; readonly perAddressMax: string };
}

export interface GateSetup extends GateLimits {
  readonly nowMs: () => number;
  /** Logs rejected connections, at most once every ten seconds. */
  readonly onNotice: (line: string) => void;
  /** Called for each rejected connection, with its address and the limit it exceeded. */
  readonly onRefused?: ((refused: RefusedConnection) => void) | undefined;
}

/** A connection that was rejected because a connection limit was reached. */
export interface RefusedConnection {
  /** The remote address. */
  readonly address: string;
  /** The name of the setting that was exceeded. */
  readonly limit: string;
}

export interface GateMetrics {
  readonly open: number;
  readonly refused: number;
  readonly refusedOfAddress: number;
}

/**
 * Limits a port's connections, in total and per address, so that one client cannot crowd out
 * others. Excess connections are closed immediately and silently. HTTP/2 can give a reason only
 * after the handshake, but by then the client would treat the connection as usable, and writes that
 * had no effect would end with an unknown outcome. Clients recognize a rejection by how quickly the
 * connection closes.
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

  /** Counts the socket until it closes. Returns false if the caller must close it (over limit). */
  admit(socket: Socket): boolean {
    const address = socket.remoteAddress ?? "";
    const ofAddress = this.#byAddress.get(address) ?? 0;
    const { max, perAddressMax, names } = this.#setup;
    if (this.#open >= max) {
      this.#refused += 1;
      this.#setup.onRefused?.({ address, limit: names.max });
      this.#warn(
        `rejected a connection from ${address}: ${max} connections are open (${names.max})`,
      );
      return false;
    }
    if (ofAddress >= perAddressMax) {
      this.#refusedOfAddress += 1;
      this.#setup.onRefused?.({ address, limit: names.perAddressMax });
      this.#warn(
        `rejected a connection: ${address} has ${perAddressMax} connections open (${names.perAddressMax})`,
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
