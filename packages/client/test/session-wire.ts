import {
  CALL_STATUS,
  type CallEnd,
  type CallListener,
  type CallStatus,
  type OpenCall,
} from "@d-engine/rpc";
import type { VirtualClock } from "../../node/src/driver/testing/virtual-clock.js";
import { ANONYMOUS } from "../../node/src/kv-node/caller.js";
import type { LocalNode } from "../../node/src/kv-node/local-node.js";
import { serveOperations } from "../../node/src/streams/operations/operation-stream.js";
import type { ServedStream } from "../../node/src/streams/served-call.js";
import { GRPC_LIMITS, type GrpcLimits } from "../../server/src/wire/limits.js";
import type { OpenSessionCall } from "../src/connections/operations/request-stream.js";

/** The end of a call with this status. */
export function endedBy(status: CallStatus, details = ""): CallEnd {
  return { code: CALL_STATUS[status], details, metadata: { get: () => [] } };
}

/**
 * The wire between a client's sessions and a node's, in memory and in virtual time: every message
 * takes a turn of the clock. What happens to it is the test's to say.
 */
export class SessionWire {
  /** What became of each stream that was opened, oldest first. */
  readonly streams: WireStream[] = [];
  /** How the next streams end at once instead of being greeted. */
  refusal: CallEnd | undefined;
  /** Whether the node's messages are lost. */
  mute = false;
  /** Whether the client's messages are lost. */
  deaf = false;
  /** Whether the next streams reach the node at all. */
  isGreeting = true;
  /** Response headers of the next streams. */
  headers: Readonly<Record<string, string>> = {};
  readonly #clock: VirtualClock;
  readonly #node: LocalNode;
  readonly #limits: GrpcLimits;

  constructor(clock: VirtualClock, node: LocalNode, limits: Partial<GrpcLimits> = {}) {
    this.#clock = clock;
    this.#node = node;
    this.#limits = { ...GRPC_LIMITS, ...limits };
  }

  readonly open: OpenSessionCall = (listener, onHeaders) => {
    const stream = new WireStream(this, this.#clock, listener);
    this.streams.push(stream);
    const { refusal, headers } = this;
    onHeaders({ get: (name) => (headers[name] === undefined ? [] : [headers[name]]) });
    if (refusal !== undefined) this.#clock.defer(() => listener.ended(refusal));
    else if (this.isGreeting) stream.connect(this.#node, this.#limits);
    return stream;
  };

  get newest(): WireStream {
    return this.streams.at(-1) as WireStream;
  }
}

export class WireStream implements OpenCall {
  /** Messages of the client, in order. */
  readonly sent: Uint8Array[] = [];
  state: "open" | "ended by the client" | "canceled" | "over" = "open";
  readonly #wire: SessionWire;
  readonly #clock: VirtualClock;
  readonly #listener: CallListener;
  #session: ServedStream | undefined;
  /** The client's messages that `stall` keeps from the node. */
  #stalled: Uint8Array[] | undefined;

  constructor(wire: SessionWire, clock: VirtualClock, listener: CallListener) {
    this.#wire = wire;
    this.#clock = clock;
    this.#listener = listener;
  }

  connect(node: LocalNode, limits: GrpcLimits): void {
    const onBug = (error: unknown): never => {
      throw error;
    };
    this.#session = serveOperations({ node, clock: this.#clock, limits, onBug })({
      path: "",
      caller: ANONYMOUS,
      authority: "",
      connection: "",
      headers: { get: () => [] },
      greet: () => undefined,
      send: (bytes, taken) => {
        this.receive(bytes);
        if (taken !== undefined) this.#clock.defer(taken);
      },
      end: (error) => this.break(error === undefined ? "OK" : String(error)),
      setPaused: () => undefined,
      during: (work) => work(),
      drop: () => undefined,
    });
  }

  /** The node says something. */
  receive(bytes: Uint8Array): void {
    this.#later(() => {
      if (!this.#wire.mute) this.#listener.received(bytes);
    });
  }

  /** The stream ends under the client. */
  break(message: string): void {
    this.#later(() => {
      this.state = "over";
      this.#session?.closed();
      this.#listener.ended(endedBy("UNAVAILABLE", message));
    });
  }

  /** Keeps the client's messages on this stream from the node, until the returned function is called. */
  stall(): () => void {
    const stalled: Uint8Array[] = [];
    this.#stalled = stalled;
    return () => {
      this.#stalled = undefined;
      for (const message of stalled) this.#session?.received(message);
    };
  }

  /** The node is about to stop. */
  drain(): void {
    this.#session?.drain?.();
  }

  send(message: Uint8Array): void {
    if (this.state !== "open") throw new Error(`sent on a stream that is ${this.state}`);
    this.sent.push(message);
    this.#later(() => {
      if (this.#stalled !== undefined) this.#stalled.push(message);
      else if (!this.#wire.deaf) this.#session?.received(message);
    });
  }

  end(): void {
    this.state = "ended by the client";
    this.#later(() => this.#session?.inputEnded());
  }

  cancel(): void {
    this.state = "canceled";
    this.#session?.closed();
  }

  pause(): void {
    throw new Error("a session is always read");
  }

  resume(): void {
    throw new Error("a session is always read");
  }

  #later(work: () => void): void {
    this.#clock.defer(() => {
      if (this.state === "open" || this.state === "ended by the client") work();
    });
  }
}
