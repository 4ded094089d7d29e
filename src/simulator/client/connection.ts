import type { Network } from "../network/network.ts";
import type { Prng } from "../prng.ts";
import type { ScheduledEvent } from "../world/event-queue.ts";
import type { Process } from "../world/process.ts";
import type { World } from "../world/world.ts";
import type { ClientPlace } from "./client-place.ts";
import { Pipe } from "./pipe.ts";

/** A call that fails when its connection breaks. */
export interface Breakable {
  /** Fails the call on the client's side. */
  lost(why: string): void;
  /** Notifies the node, after the network delay, that the client is gone. */
  hangUp(): void;
}

export interface ConnectionSetup {
  readonly world: World;
  readonly network: Network;
  readonly random: Prng;
  readonly place: ClientPlace;
  readonly process: Process;
  readonly onBroken: () => void;
}

/** The keepalive ping interval and timeout, as in the real gRPC client. */
const keepAliveMs = 30_000;
const keepAliveTimeoutMs = 5_000;

/** A client's connection to a process. It breaks on packet loss, or when either side exits. */
export class Connection {
  readonly process: Process;
  readonly toNode: Pipe;
  readonly toClient: Pipe;
  readonly #setup: ConnectionSetup;
  readonly #calls = new Set<Breakable>();
  #keepAliveTimer: ScheduledEvent | undefined;
  #isBroken = false;

  constructor(setup: ConnectionSetup) {
    const { world, network, random, place, process } = setup;
    this.#setup = setup;
    this.process = process;
    const loses = (): boolean => {
      const { lossRate } = network.faults;
      return lossRate > 0 && random.chance(lossRate);
    };
    const onLoss = (): void => {
      network.counters.lost += 1;
      this.break("the connection broke");
    };
    const [here, there] = [place.machine, process.nodeId];
    const way = { world, network, loses, onLoss };
    this.toNode = new Pipe({ ...way, from: here, to: there, nowMs: () => place.nowMs });
    const nodeNowMs = (): number => (process.alive ? process.nowMs : world.nowMs);
    this.toClient = new Pipe({ ...way, from: there, to: here, nowMs: nodeNowMs });
    process.whenEnded(() => this.toClient.push(() => this.break("the node went away")));
    place.whenEnded(() => this.break("the client exited"));
  }

  get isBroken(): boolean {
    return this.#isBroken;
  }

  add(call: Breakable): void {
    this.#calls.add(call);
    if (this.#keepAliveTimer === undefined) this.#scheduleKeepAlive();
  }

  remove(call: Breakable): void {
    this.#calls.delete(call);
  }

  break(why: string): void {
    if (this.#isBroken) return;
    this.#isBroken = true;
    if (this.#keepAliveTimer !== undefined) this.#keepAliveTimer.cancelled = true;
    this.toClient.close();
    this.toNode.close();
    this.#setup.onBroken();
    for (const call of [...this.#calls]) {
      call.hangUp();
      this.#setup.place.enter(() => call.lost(why));
    }
  }

  /** Schedules keepalive checks while calls are open. */
  #scheduleKeepAlive(): void {
    const { world, network, place, process } = this.#setup;
    const isCut = (): boolean =>
      network.isCut(place.machine, process.nodeId) || network.isCut(process.nodeId, place.machine);
    this.#keepAliveTimer = world.schedule(keepAliveMs, () => {
      if (this.#calls.size === 0) {
        this.#keepAliveTimer = undefined;
        return;
      }
      if (!isCut()) {
        this.#scheduleKeepAlive();
        return;
      }
      this.#keepAliveTimer = world.schedule(keepAliveTimeoutMs, () => {
        if (isCut()) this.break("keepalive timed out");
        else this.#scheduleKeepAlive();
      });
    });
  }
}
