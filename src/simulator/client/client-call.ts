import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type { CallEnd, CallListener, CallStart, OpenCall } from "../../wire/rpc/call-types.ts";
import { hashBytes } from "../checkers/mirror-log.ts";
import type { ScheduledEvent } from "../world/event-queue.ts";
import type { World } from "../world/world.ts";
import type { ClientPlace } from "./client-place.ts";
import type { Breakable, Connection } from "./connection.ts";
import { type ClientEnd, type ServedMethods, SimulatedServedCall } from "./served-call.ts";

export interface ClientCallSetup {
  readonly world: World;
  readonly place: ClientPlace;
  readonly connection: Connection;
  readonly address: string;
  /** Returns the node's methods on arrival, or `undefined` if it is not serving yet. */
  readonly methods: () => ServedMethods | undefined;
  readonly onBug: (error: unknown) => void;
  /** Called when anything from the node reaches the client. */
  readonly onHeard: () => void;
  /** Returns the current one-way network delay. */
  readonly delayMs: () => number;
}

/** The client's end of one simulated call. */
export class ClientCall implements OpenCall, Breakable {
  readonly #setup: ClientCallSetup;
  readonly #start: CallStart;
  readonly #listener: CallListener;
  readonly #served: SimulatedServedCall;
  readonly #deadline: ScheduledEvent | undefined;
  /** Deliveries buffered while the client is paused. */
  readonly #unread: (() => void)[] = [];
  #paused = false;
  #isOver = false;

  constructor(setup: ClientCallSetup, start: CallStart, listener: CallListener) {
    const { world, place, connection, address } = setup;
    const { path, headers = {}, timeoutMs } = start;
    this.#setup = setup;
    this.#start = start;
    this.#listener = listener;
    this.#served = new SimulatedServedCall({
      path,
      headers,
      timeoutMs,
      authority: address,
      connection: `${place.name} ${place.machine}`,
      method: () => setup.methods()?.get(path),
      client: this.#clientEnd(),
      onBug: setup.onBug,
    });
    connection.add(this);
    this.#send(() => this.#served.start());
    if (timeoutMs === undefined) return;
    this.#deadline = world.scheduleAt(place.nowMs + timeoutMs, () =>
      place.enter(() => this.#abort("DEADLINE_EXCEEDED", "no response before the deadline")),
    );
  }

  send(message: Uint8Array, taken?: () => void): void {
    if (this.#isOver) return;
    const { world, place } = this.#setup;
    const bytes = message.slice();
    this.#note("sends", bytes);
    this.#send(() => this.#served.arrived(() => this.#served.received(bytes)));
    if (taken !== undefined) world.schedule(0, () => place.enter(taken));
  }

  end(): void {
    if (this.#isOver) return;
    this.#send(() => this.#served.arrived(() => this.#served.inputEnded()));
  }

  cancel(): void {
    const { world, place } = this.#setup;
    // Report the cancellation asynchronously, as gRPC does.
    world.schedule(0, () => place.enter(() => this.#abort("CANCELLED", "cancelled")));
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    while (!this.#paused) {
      const take = this.#unread.shift();
      if (take === undefined) return;
      take();
    }
  }

  lost(why: string): void {
    this.#abort("UNAVAILABLE", why);
  }

  /** Runs `work` on the node after the network delay. */
  #send(work: () => void): void {
    const { toNode, process } = this.#setup.connection;
    toNode.push(() => process.enter(work));
  }

  hangUp(): void {
    const { world, connection, delayMs } = this.#setup;
    world.schedule(delayMs(), () => connection.process.enter(() => this.#served.over()));
  }

  #abort(status: keyof typeof CALL_STATUS, details: string): void {
    if (this.#isOver) return;
    if (!this.#setup.connection.isBroken) this.hangUp();
    this.#finish({ code: CALL_STATUS[status], details, metadata: { get: () => [] } });
  }

  #finish(end: CallEnd): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#deadline !== undefined) this.#deadline.cancelled = true;
    this.#setup.connection.remove(this);
    this.#listener.ended(end);
  }

  #clientEnd(): ClientEnd {
    return {
      greeted: (headers) => this.#deliver(() => this.#start.greeted?.(headers)),
      received: (message, taken) =>
        this.#deliver(() => {
          this.#note("receives", message);
          this.#setup.onHeard();
          this.#listener.received(message);
          if (taken === undefined) return;
          const { world, connection, delayMs } = this.#setup;
          world.schedule(delayMs(), () => connection.process.enter(taken));
        }),
      ended: (end) =>
        this.#deliver(() => {
          this.#setup.onHeard();
          this.#finish(end);
        }),
    };
  }

  /** Runs `take` on the client after the network delay, or buffers it while paused. */
  #deliver(take: () => void): void {
    const { place, connection } = this.#setup;
    connection.toClient.push(() =>
      place.enter(() => {
        if (this.#isOver) return;
        if (this.#paused) this.#unread.push(() => !this.#isOver && take());
        else take();
      }),
    );
  }

  #note(what: string, bytes: Uint8Array): void {
    const { world, place, connection } = this.#setup;
    const { path } = this.#start;
    world.note(`${place.name} ${what}`, connection.process.nodeId, hashBytes(bytes), () => path);
  }
}
