import type { CallEnd, CallListener, CallStart, NodeChannel, OpenCall } from "../call-types.js";
import { quietTimer, startTimer } from "../http2/timers.js";
import type { TlsContext, TlsSource } from "./client-tls.js";
import { Http2Calls } from "./http2-calls.js";
import { whyNoConnection } from "./no-connection.js";
import { tlsFailure } from "./tls-failure.js";

/** Options of a client's channel to one node. */
export interface ChannelOptions {
  /** The largest unary response in bytes, or -1 for no limit. Streamed messages have no limit. */
  readonly answerBytesMax: number;
  /** Plaintext if `undefined`. */
  readonly tls?: TlsSource | undefined;
  /** The longest delay between two connection attempts. */
  readonly reconnectMaxMs?: number;
  /** Resolves an address whose target can change, before each connection attempt. */
  readonly placeOf?: (address: string) => string;
  /** @deprecated Has no effect. */
  readonly grpcFraming?: "own" | "library" | undefined;
}

/**
 * An attempt to connect may hang because its address leads nowhere any more, as that of a machine that is
 * gone. After this time another one begins, for which the name is looked up anew; each has twice the time
 * of the one before, as a handshake over a long way needs some.
 */
const attemptMs = 1_000;
const attemptMaxMs = 16_000;
/** Between two attempts to connect that nobody waits for. */
const pauseMs = 50;

/**
 * The way of a client to one node, over gRPC. It connects when `isUp` or `becomesUp` is asked, or at the
 * first call.
 * @internal
 */
export class Http2Channel implements NodeChannel {
  readonly #address: string;
  readonly #options: ChannelOptions;
  readonly #calls: Http2Calls;
  /** What the newest connection was made with. */
  #tls: TlsContext | undefined;
  #place = "";
  /** `isUp` may be asked at any rate. */
  #isPausing = false;
  #closed = false;

  constructor(address: string, options: ChannelOptions) {
    this.#address = address;
    this.#options = options;
    this.#calls = new Http2Calls({
      authority: address,
      place: () => {
        this.#tls = options.tls?.current();
        this.#place = this.#currentPlace();
        return { address: this.#place, tls: this.#tls };
      },
      answerBytesMax: options.answerBytesMax,
      // The events of a revision come as they are, or a watch would never get past a large one.
      streamedBytesMax: -1,
      attemptMs,
      attemptMaxMs,
      keepaliveMs: 30_000,
      keepaliveTimeoutMs: 10_000,
    });
  }

  get isUp(): boolean {
    if (this.#calls.isUp) return true;
    if (this.#closed || this.#isPausing) return false;
    this.#isPausing = true;
    quietTimer(Math.min(pauseMs, this.#options.reconnectMaxMs ?? pauseMs), () => {
      this.#isPausing = false;
    });
    this.#calls.connect();
    return false;
  }

  get bytesReceived(): number | undefined {
    return this.#calls.bytesReceived;
  }

  becomesUp(timeoutMs: number): Promise<boolean> {
    if (this.#calls.isUp) return Promise.resolve(true);
    if (this.#closed) return Promise.resolve(false);
    if (this.#hasMoved()) this.#calls.renew();
    return new Promise((resolve) => {
      const timer = startTimer(timeoutMs, () => {
        stop();
        resolve(false);
      });
      const stop = this.#calls.connect((isUp) => {
        timer.cancel();
        resolve(isUp);
      });
    });
  }

  noConnection(): Promise<string> {
    return Promise.resolve(`${this.#address}: no connection${this.#whyNot()}`);
  }

  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    return this.#calls.ask(call, request, done);
  }

  open(call: CallStart, listener: CallListener): OpenCall {
    return this.#calls.open(call, listener);
  }

  renew(): void {
    if (!this.#closed) this.#calls.renew();
  }

  close(): void {
    this.#closed = true;
    this.#calls.close();
  }

  #whyNot(): string {
    if (this.#closed) return ": the client is closed";
    const { failure, isTaken } = this.#calls;
    const details = failure === undefined ? "" : `Last error: ${failure.reason}`;
    const hasFailed = failure !== undefined && !failure.isLate;
    const wasTaken = isTaken || failure?.wasTaken === true;
    const why = `: ${whyNoConnection({ hasFailed, wasTaken, details })}`;
    const { tls } = this.#options;
    if (tls === undefined) return why;
    const reason = hasFailed ? tlsFailure(details) : undefined;
    const line = reason === undefined ? why : ` over TLS: ${reason}`;
    return tls.problem === undefined
      ? line
      : `${line}; the new TLS settings cannot be used either: ${tls.problem}`;
  }

  /** New connections would be made in another way than the newest one. */
  #hasMoved(): boolean {
    const { tls } = this.#options;
    const hasOtherTls = tls !== undefined && tls.current() !== this.#tls;
    return hasOtherTls || this.#currentPlace() !== this.#place;
  }

  #currentPlace(): string {
    return this.#options.placeOf?.(this.#address) ?? this.#address;
  }
}
