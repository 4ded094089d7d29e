import type { Clock } from "../../../base/ports/clock.ts";
import type { Random } from "../../../base/ports/random.ts";
import { backoffMs } from "../../../base/timing/backoff.ts";
import type { TransportAnswer, TransportCallOptions } from "../../protocol/client-transport.ts";
import type { MakeCall, OperationRequest } from "./operation-call.ts";
import { OperationStream, type OperationStreamOptions } from "./operation-stream.ts";
import type { OperationStreamEnd } from "./operation-stream-end.ts";
import type { OpenRequest } from "./request-stream.ts";

export interface OperationLinkSetup {
  readonly address: string;
  readonly open: OpenRequest;
  /** See `NodeChannel.bytesReceived`. */
  readonly bytesReceived?: (() => number | undefined) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly options: OperationStreamOptions;
  /** Makes a unary call instead of using the operation stream. */
  readonly callUnary: MakeCall;
  /** Called when the node is silent, so that the connection can be replaced. */
  readonly onSilent: () => void;
}

/** Exponential backoff for reopening the stream. */
const reopenBackoff = { firstMs: 20, maxMs: 500 };

/**
 * How long to use unary calls before checking again whether the node supports operation streams.
 */
const unknownForMs = 60_000;

/**
 * Manages the operation stream to one node (`SessionService` on the wire). Opens it on demand and
 * reopens it with backoff after a failure. Falls back to unary calls if the node does not support
 * operation streams or refuses to open another.
 */
export class OperationLink {
  readonly #setup: OperationLinkSetup;
  /** The current stream, plus older ones that are waiting for their last responses. */
  readonly #streams = new Set<OperationStream>();
  #current: OperationStream | undefined;
  #failures = 0;
  #notBeforeMs = 0;
  /** Unary calls are used until this time. */
  #unaryUntilMs = 0;

  constructor(setup: OperationLinkSetup) {
    this.#setup = setup;
  }

  /** Whether an operation stream is open or opening. */
  get takesCalls(): boolean {
    return this.#current?.takesCalls === true;
  }

  get isIdle(): boolean {
    for (const stream of this.#streams) if (!stream.isIdle) return false;
    return true;
  }

  /** Never rejects. */
  call(request: OperationRequest, options: TransportCallOptions): Promise<TransportAnswer> {
    if (this.#current?.takesCalls === true) return this.#current.call(request, options);
    const { clock, callUnary } = this.#setup;
    const nowMs = clock.nowMs();
    if (nowMs < this.#unaryUntilMs) return callUnary(request, options);
    if (nowMs < this.#notBeforeMs) {
      const waitMs = Math.ceil(this.#notBeforeMs - nowMs);
      const message = `${this.#setup.address}: the operation stream failed; reopening it in ${waitMs} ms`;
      return Promise.resolve({ kind: "failed", failure: { kind: "unreachable", message } });
    }
    return this.#open().call(request, options);
  }

  /** Lets the current stream drain. The next call opens a new one. */
  replace(): void {
    this.#current = undefined;
    this.#failures = 0;
  }

  /** Cancels all streams. */
  close(): void {
    for (const stream of [...this.#streams]) stream.cancel();
  }

  #open(): OperationStream {
    const { onSilent, ...setup } = this.#setup;
    const stream = new OperationStream({
      ...setup,
      onOver: (end, isSilent) => {
        this.#streams.delete(stream);
        if (this.#current === stream) this.#current = undefined;
        if (stream.hasAnswered) this.#failures = 0;
        this.#backOff(end);
        if (isSilent) onSilent();
      },
    });
    this.#streams.add(stream);
    this.#current = stream;
    return stream;
  }

  /** Sets the backoff before the next stream. If the last stream worked, there is no delay. */
  #backOff(end: OperationStreamEnd): void {
    const { clock, random } = this.#setup;
    const nowMs = clock.nowMs();
    const pauseMs = backoffMs(reopenBackoff, this.#failures, random.next());
    if (end.kind === "unknown") this.#unaryUntilMs = nowMs + unknownForMs;
    else if (end.kind === "refused") this.#unaryUntilMs = nowMs + pauseMs;
    else if (this.#failures > 0) this.#notBeforeMs = nowMs + pauseMs;
    this.#failures += 1;
  }
}
