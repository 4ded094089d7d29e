import type { CallEnd, CallListener, CallStart, NodeChannel, OpenCall } from "../call-types.ts";
import { quietTimer, startTimer } from "../http2/timers.ts";
import type { TlsContext, TlsSource } from "./client-tls.ts";
import { Http2Calls } from "./http2-calls.ts";
import { whyNoConnection } from "./no-connection.ts";
import { tlsFailure } from "./tls-failure.ts";

/** Options for a client's channel to one node. */
export interface ChannelOptions {
  /** The largest unary response in bytes, or -1 for no limit. Streamed messages have no limit. */
  readonly answerBytesMax: number;
  /** Plaintext if `undefined`. */
  readonly tls?: TlsSource | undefined;
  /** The longest delay between two connection attempts. */
  readonly reconnectMaxMs?: number;
  /** Resolves an address whose target can change, before each connection attempt. */
  readonly placeOf?: (address: string) => string;
  /** Called when the node reports a membership change. @internal */
  readonly onMembersChanged?: (() => void) | undefined;
}

/**
 * The initial connect timeout. An attempt can hang on a dead address, so the next one repeats the
 * DNS lookup. The timeout doubles each time to allow for handshakes over slow links.
 */
const attemptMs = 1_000;
const attemptMaxMs = 16_000;
/** Minimum interval between background connection attempts. */
const pauseMs = 50;

/**
 * A client's gRPC channel to one node. Connects on `isUp`, `becomesUp` or the first call.
 * @internal
 */
export class Http2Channel implements NodeChannel {
  readonly #address: string;
  readonly #options: ChannelOptions;
  readonly #calls: Http2Calls;
  /** The TLS context of the latest connection. */
  #tls: TlsContext | undefined;
  #resolvedAddress = "";
  /** Rate-limits the connection attempts that `isUp` triggers. */
  #isPausing = false;
  #closed = false;

  constructor(address: string, options: ChannelOptions) {
    this.#address = address;
    this.#options = options;
    this.#calls = new Http2Calls({
      authority: address,
      place: () => {
        this.#tls = options.tls?.current();
        this.#resolvedAddress = this.#resolveAddress();
        return { address: this.#resolvedAddress, tls: this.#tls };
      },
      answerBytesMax: options.answerBytesMax,
      // No limit: a revision's events cannot be split, so with a limit, a watch could never get
      // past a large revision.
      streamedBytesMax: -1,
      attemptMs,
      attemptMaxMs,
      keepaliveMs: 30_000,
      keepaliveTimeoutMs: 10_000,
      onMembersChanged: options.onMembersChanged,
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
    const { tls } = this.#options;
    const why = `: ${whyNoConnection({ hasFailed, wasTaken, details, hasTls: tls !== undefined })}`;
    if (tls === undefined) return why;
    const reason = hasFailed ? tlsFailure(details, this.#tls?.caIsNotPem) : undefined;
    const line = reason === undefined ? why : ` over TLS: ${reason}`;
    return tls.problem === undefined
      ? line
      : `${line}; the new TLS settings cannot be used either: ${tls.problem}`;
  }

  /** Whether the address or TLS settings have changed since the latest connection. */
  #hasMoved(): boolean {
    const { tls } = this.#options;
    const hasOtherTls = tls !== undefined && tls.current() !== this.#tls;
    return hasOtherTls || this.#resolveAddress() !== this.#resolvedAddress;
  }

  #resolveAddress(): string {
    return this.#options.placeOf?.(this.#address) ?? this.#address;
  }
}
