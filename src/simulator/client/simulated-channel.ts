import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type {
  CallEnd,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
} from "../../wire/rpc/call-types.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { Network } from "../network/network.ts";
import type { Prng } from "../prng.ts";
import type { Process } from "../world/process.ts";
import type { World } from "../world/world.ts";
import { ClientCall } from "./client-call.ts";
import type { ClientPlace } from "./client-place.ts";
import { Connection } from "./connection.ts";

export interface ChannelSetup {
  readonly world: World;
  readonly network: Network;
  readonly random: Prng;
  readonly place: ClientPlace;
  /** Called with errors that indicate a bug in the node's services. */
  readonly onBug: (error: unknown) => void;
  /** Called with the process whenever data from it arrives. */
  readonly onHeard: (process: Process) => void;
}

/** Returns the node currently at an address, if any. */
export type FindNode = (address: string) => SimulatedNode | undefined;

/** The delay between connection attempts, and their limit. */
const connectAgainMs = 1_000;
const connectAttempts = 3;
/** Exponential reconnect backoff, as in the real gRPC client. */
const backoffFirstMs = 50;
const backoffMaxMs = 500;

/**
 * A client's simulated gRPC channel to one node. Messages may be delayed, but never duplicated or
 * reordered. A cut link holds them back. Packet loss breaks the connection, before or after the
 * node has executed a call.
 */
export class SimulatedChannel implements NodeChannel {
  readonly #setup: ChannelSetup;
  readonly #address: string;
  readonly #find: FindNode;
  /** The node that last accepted a connection at this address. */
  #node: SimulatedNode | undefined;
  #connection: Connection | undefined;
  #connecting: Promise<boolean> | undefined;
  #failures = 0;
  #notBeforeMs = 0;
  #closed = false;

  constructor(address: string, find: FindNode, setup: ChannelSetup) {
    this.#address = address;
    this.#find = find;
    this.#setup = setup;
  }

  get isUp(): boolean {
    if (this.#connection !== undefined) return true;
    void this.#connect();
    return false;
  }

  async becomesUp(timeoutMs: number): Promise<boolean> {
    if (this.isUp) return true;
    const late = new Promise<boolean>((resolve) => this.#later(timeoutMs, () => resolve(false)));
    return await Promise.race([this.#connect(), late]);
  }

  async noConnection(): Promise<string> {
    return `${this.#address}: no connection`;
  }

  renew(): void {
    this.#connection?.break("closed by the client");
  }

  close(): void {
    this.#closed = true;
    this.renew();
  }

  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    let answer: Uint8Array | undefined;
    const open = this.open(call, {
      received: (message) => {
        answer = message;
      },
      ended: (end) => done(end.code === CALL_STATUS.OK && answer !== undefined ? answer : end),
    });
    open.send(request);
    open.end();
    return () => open.cancel();
  }

  open(call: CallStart, listener: CallListener): OpenCall {
    const connection = this.#connection;
    const { place, world, network, onHeard, onBug } = this.#setup;
    const node = this.#node;
    if (connection === undefined || node === undefined) {
      const end = { code: CALL_STATUS.UNAVAILABLE, details: "no connection" };
      this.#later(0, () => listener.ended({ ...end, metadata: { get: () => [] } }));
      return noopCall;
    }
    const setup = {
      ...{ world, place, connection, onBug },
      address: this.#address,
      methods: () => node.program?.methods,
      onHeard: () => onHeard(connection.process),
      delayMs: () => network.delayMs(place.machine, node.id),
    };
    return new ClientCall(setup, call, listener);
  }

  #connect(): Promise<boolean> {
    if (this.#connecting !== undefined) return this.#connecting;
    const node = this.#find(this.#address);
    const mustWait = this.#setup.place.nowMs < this.#notBeforeMs;
    if (this.#closed || mustWait || node === undefined) return Promise.resolve(false);
    this.#connecting = this.#attempt(node).then((isUp) => {
      this.#connecting = undefined;
      if (isUp) this.#failures = 0;
      else this.#backOff();
      return isUp;
    });
    return this.#connecting;
  }

  #backOff(): void {
    const pauseMs = Math.min(backoffMaxMs, backoffFirstMs * 2 ** this.#failures);
    this.#failures += 1;
    this.#notBeforeMs = this.#setup.place.nowMs + pauseMs;
  }

  /** Performs the handshake, which needs the link to work in both directions. */
  async #attempt(node: SimulatedNode): Promise<boolean> {
    const { network, place } = this.#setup;
    const [here, there] = [place.machine, node.id];
    for (let attempt = 0; attempt < connectAttempts && !this.#closed; attempt++) {
      if (network.isCut(here, there) || network.isCut(there, here)) {
        network.counters.cut += 1;
        await this.#sleep(connectAgainMs);
        continue;
      }
      await this.#sleep(network.delayMs(here, there) + network.delayMs(there, here));
      const { process, program } = node;
      if (this.#closed || process === undefined || program === undefined) return false;
      this.#node = node;
      this.#connection = this.#connectionTo(process);
      return true;
    }
    return false;
  }

  #connectionTo(process: Process): Connection {
    const { world, network, random, place } = this.#setup;
    const connection = new Connection({
      ...{ world, network, random, place, process },
      onBroken: () => {
        if (this.#connection === connection) this.#connection = undefined;
      },
    });
    return connection;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#later(ms, resolve));
  }

  #later(ms: number, work: () => void): void {
    const { world, place } = this.#setup;
    world.scheduleAt(place.nowMs + ms, () => place.enter(work));
  }
}

/** A no-op call, returned when there is no connection. */
const noopCall: OpenCall = {
  send: () => undefined,
  end: () => undefined,
  cancel: () => undefined,
  pause: () => undefined,
  resume: () => undefined,
};
