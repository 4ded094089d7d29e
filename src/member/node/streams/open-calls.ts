import { EngineError } from "../../../base/errors.ts";
import type {
  ServedCall,
  ServedStream,
  ServeStream,
  ServeUnary,
  UnaryRequest,
} from "./served-call.ts";

export interface OpenCallsLimit {
  readonly max: number;
  /** A plural noun that names these calls in the error message, such as "watch streams". */
  readonly what: string;
  /** Name of the setting that configures `max`. */
  readonly setting: string;
  /** Called for each call over `max`, with its connection if that is known. */
  readonly onRefused?: (refusal: EngineError, connection: string | undefined) => void;
}

/** Tracks a node's open calls of one kind, and rejects those over `max` with `RATE_LIMITED`. */
export class OpenCalls {
  readonly #limit: OpenCallsLimit;
  readonly #calls = new Map<ServedCall, ServedStream>();
  /** One controller for each waiting unary call. */
  readonly #waits = new Set<AbortController>();
  #closed = false;

  constructor(bound: OpenCallsLimit) {
    this.#limit = bound;
  }

  /** Wraps a streaming handler so that its calls count against the limit. */
  counted(serve: ServeStream): ServeStream {
    return (call) => {
      this.#admit(call.connection);
      // Send the headers now, since a client may wait for them before it sends anything.
      call.greet();
      const stream = serve(call);
      this.#calls.set(call, stream);
      return {
        received: (message) => stream.received(message),
        inputEnded: () => stream.inputEnded(),
        closed: () => {
          this.#calls.delete(call);
          stream.closed();
        },
      };
    };
  }

  /**
   * Wraps a unary handler that may wait a long time. The call's signal also aborts on shutdown, and
   * the abort reason is the error to return.
   */
  countedWaits(serve: ServeUnary): ServeUnary {
    return async (request, call) => {
      this.#admit();
      const stopping = new AbortController();
      this.#waits.add(stopping);
      try {
        const signal = AbortSignal.any([call.signal, stopping.signal]);
        return await serve(request, withSignal(call, signal));
      } finally {
        this.#waits.delete(stopping);
      }
    };
  }

  /**
   * Rejects new calls and drains the streams that support draining. Other streams end with
   * UNAVAILABLE, so that their clients reconnect.
   */
  close(): void {
    this.#closed = true;
    for (const [call, stream] of [...this.#calls]) {
      if (stream.drain === undefined) call.end(shuttingDown());
      else stream.drain();
    }
    for (const wait of this.#waits) wait.abort(shuttingDown());
  }

  #admit(connection?: string): void {
    if (this.#closed) throw shuttingDown();
    const { max, what, setting, onRefused } = this.#limit;
    if (this.#calls.size + this.#waits.size < max) return;
    const refusal = new EngineError(
      "RATE_LIMITED",
      `${max} ${what} are open on this node (${setting}); close some`,
      { retryAfterMs: 1_000 },
    );
    onRefused?.(refusal, connection);
    throw refusal;
  }
}

/** Copies the fields one by one, because a spread would drop the call's getters. */
function withSignal(call: UnaryRequest, signal: AbortSignal): UnaryRequest {
  const { path, caller, authority, headers, greet, timeoutMs } = call;
  return { path, caller, authority, headers, greet, timeoutMs, signal };
}

function shuttingDown(): EngineError {
  return new EngineError(
    "CLOSED",
    "this node is shutting down; use another node, or try again later",
  );
}
