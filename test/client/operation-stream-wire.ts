import type { OpenRequest } from "../../src/client/connections/operations/request-stream.ts";
import type { VirtualClock } from "../../src/member/node/driver/testing/virtual-clock.ts";
import { ANONYMOUS } from "../../src/member/node/kv-node/caller.ts";
import type { LocalNode } from "../../src/member/node/kv-node/local-node.ts";
import { serveOperations } from "../../src/member/node/streams/operations/operation-stream.ts";
import type { ServedStream } from "../../src/member/node/streams/served-call.ts";
import { GRPC_LIMITS, type GrpcLimits } from "../../src/member/server/wire/limits.ts";
import { CALL_STATUS, type CallStatus } from "../../src/wire/rpc/call-status.ts";
import type { CallEnd, CallListener, OpenCall } from "../../src/wire/rpc/call-types.ts";

/** Builds a `CallEnd` with the given status. */
export function endedBy(status: CallStatus, details = ""): CallEnd {
  return { code: CALL_STATUS[status], details, metadata: { get: () => [] } };
}

/**
 * An in-memory connection for operation streams, in virtual time. Each message takes one clock
 * tick, and the test controls whether it is delivered.
 */
export class OperationStreamWire {
  /** Every stream that was opened, oldest first. */
  readonly streams: WireStream[] = [];
  /** If set, new streams end immediately with this status. */
  refusal: CallEnd | undefined;
  /** Whether to drop the node's messages. */
  mute = false;
  /** Whether to drop the client's messages. */
  deaf = false;
  /** Whether new streams reach the node. */
  isGreeting = true;
  /** Response headers for new streams. */
  headers: Readonly<Record<string, string>> = {};
  readonly #clock: VirtualClock;
  readonly #node: LocalNode;
  readonly #limits: GrpcLimits;

  constructor(clock: VirtualClock, node: LocalNode, limits: Partial<GrpcLimits> = {}) {
    this.#clock = clock;
    this.#node = node;
    this.#limits = { ...GRPC_LIMITS, ...limits };
  }

  readonly open: OpenRequest = (listener, onHeaders) => {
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
  /** The client's messages, in order. */
  readonly sent: Uint8Array[] = [];
  state: "open" | "ended by the client" | "canceled" | "over" = "open";
  readonly #wire: OperationStreamWire;
  readonly #clock: VirtualClock;
  readonly #listener: CallListener;
  #session: ServedStream | undefined;
  /** The client's messages withheld by `stall`. */
  #stalled: Uint8Array[] | undefined;

  constructor(wire: OperationStreamWire, clock: VirtualClock, listener: CallListener) {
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

  /** Delivers a message from the node. */
  receive(bytes: Uint8Array): void {
    this.#later(() => {
      if (!this.#wire.mute) this.#listener.received(bytes);
    });
  }

  /** Simulates a lost connection. */
  break(message: string): void {
    this.#later(() => {
      this.state = "over";
      this.#session?.closed();
      this.#listener.ended(endedBy("UNAVAILABLE", message));
    });
  }

  /** Withholds the client's messages from the node until the returned function is called. */
  stall(): () => void {
    const stalled: Uint8Array[] = [];
    this.#stalled = stalled;
    return () => {
      this.#stalled = undefined;
      for (const message of stalled) this.#session?.received(message);
    };
  }

  /** Simulates the node starting to shut down. */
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
    throw new Error("operation streams are never paused");
  }

  resume(): void {
    throw new Error("operation streams are never paused");
  }

  #later(work: () => void): void {
    this.#clock.defer(() => {
      if (this.state === "open" || this.state === "ended by the client") work();
    });
  }
}
