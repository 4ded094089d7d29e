import { connect, type Socket } from "node:net";
import type { Gate } from "./gate.ts";
import { Pipe } from "./pipe.ts";

export interface ProxiedConnectionOptions {
  readonly caller: Socket;
  readonly nodePort: number;
  /** The gate from the caller to the node. `back` is the reverse. */
  readonly forth: Gate;
  readonly back: Gate;
  readonly onClosed: () => void;
}

/** A connection from a caller to a node, gated in both directions. */
export class ProxiedConnection {
  readonly #options: ProxiedConnectionOptions;
  readonly #ended = new AbortController();
  #node: Socket | undefined;
  #pipes: readonly Pipe[] = [];

  constructor(options: ProxiedConnectionOptions) {
    this.#options = options;
    options.caller.on("error", () => undefined); // "close" follows
    options.caller.on("close", () => void this.#after(options.forth, () => this.#node));
    void this.#begin();
  }

  /** Resets both sides immediately. */
  cut(): void {
    if (this.#ended.signal.aborted) return;
    this.#ended.abort();
    for (const pipe of this.#pipes) pipe.close();
    this.#options.caller.resetAndDestroy();
    this.#node?.resetAndDestroy();
    this.#options.onClosed();
  }

  /** Connects only once both directions are open, as a TCP handshake would. */
  async #begin(): Promise<void> {
    const { caller, nodePort, forth, back } = this.#options;
    const { signal } = this.#ended;
    while (forth.isBlocked || back.isBlocked) {
      if (!(await forth.open(signal)) || !(await back.open(signal))) return;
    }
    if (signal.aborted || caller.destroyed) return this.cut();
    const node = connect({ port: nodePort, host: "127.0.0.1", allowHalfOpen: true });
    this.#node = node;
    node.on("error", () => undefined); // "close" follows
    node.on("close", () => void this.#after(back, () => caller));
    this.#pipes = [new Pipe(caller, node, forth), new Pipe(node, caller, back)];
  }

  /** Propagates a close to the other side once the gate is open. */
  async #after(gate: Gate, other: () => Socket | undefined): Promise<void> {
    if (!(await gate.open(this.#ended.signal))) return;
    if (other()?.destroyed !== false) return this.cut();
    // Allow time to deliver what the closed side has already sent.
    const flushMs = gate.delayMs + 50;
    setTimeout(() => this.cut(), flushMs).unref();
  }
}
