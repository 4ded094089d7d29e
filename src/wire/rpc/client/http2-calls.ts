import type { Socket } from "node:net";
import { realTime } from "../../../base/timing/real-time.ts";
import { CALL_STATUS } from "../call-status.ts";
import type { CallChannel, CallEnd, CallListener, CallStart, OpenCall } from "../call-types.ts";
import { localStatus, untouched } from "./call-result.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { TlsContext } from "./client-tls.ts";
import { ConnectAttempt, type FailedAttempt } from "./connect-attempt.ts";
import { Keepalive, type KeepaliveOptions } from "./keepalive.ts";
import { type CallOwner, OutgoingCall } from "./outgoing-call.ts";

/** Options for `Http2Calls`. @internal */
export interface Http2CallsOptions extends KeepaliveOptions {
  /** The value of the `:authority` header. */
  readonly authority: string;
  /** Returns the address and TLS context. Called for each connection attempt. */
  readonly place: () => { readonly address: string; readonly tls: TlsContext | undefined };
  /** Maximum size of a unary response, or -1 for no limit. */
  readonly answerBytesMax: number;
  /** Maximum size of a streamed message. @defaultValue `answerBytesMax` */
  readonly streamedBytesMax?: number;
  /** Initial and maximum connect timeout. The timeout doubles after each failed attempt. */
  readonly attemptMs: number;
  readonly attemptMaxMs: number;
  /** Called when the node reports a membership change. */
  readonly onMembersChanged?: (() => void) | undefined;
}

/**
 * Makes gRPC calls over our own HTTP/2 implementation. Connects on the first call, and reconnects
 * on demand.
 * @internal
 */
export class Http2Calls implements CallChannel, CallOwner {
  readonly authority: string;
  readonly scheme: "http" | "https";
  readonly #options: Http2CallsOptions;
  /** Calls that are waiting for a connection or a free stream. */
  readonly #waiting = new Set<OutgoingCall>();
  /** One-shot callbacks for the result of the current connection attempt. */
  readonly #watchers = new Set<(isUp: boolean) => void>();
  #connection: ClientConnection | undefined;
  #socket: Socket | undefined;
  #attempt: ConnectAttempt | undefined;
  #attemptMs: number;
  #failure: FailedAttempt | undefined;
  #isClosed = false;

  constructor(options: Http2CallsOptions) {
    this.#options = options;
    this.authority = options.authority;
    this.scheme = options.place().tls === undefined ? "http" : "https";
    this.#attemptMs = options.attemptMs;
  }

  get isUp(): boolean {
    return this.#connection?.isUsable === true;
  }

  probe(done: (roundTripMs: number) => void): boolean {
    return this.#connection?.probe(done) === true;
  }

  get bytesReceived(): number | undefined {
    return this.#socket?.bytesRead;
  }

  /** Why the last connection attempt failed, or `undefined` if it succeeded. */
  get failure(): FailedAttempt | undefined {
    return this.#failure;
  }

  /** Whether the peer has accepted the TCP connection of the current attempt. */
  get isTaken(): boolean {
    return this.#attempt?.wasTaken === true;
  }

  /** Connects if needed and calls back once with the result. Returns a cancel function. */
  connect(callback?: (isUp: boolean) => void): () => void {
    if (this.#isClosed || this.isUp) {
      callback?.(this.isUp);
      return () => undefined;
    }
    if (callback !== undefined) this.#watchers.add(callback);
    this.#begin();
    return () => {
      if (callback !== undefined) this.#watchers.delete(callback);
      this.#hold();
    };
  }

  ask(
    start: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    let answer: Uint8Array | undefined;
    const listener: CallListener = {
      received: (message) => {
        answer = message;
      },
      ended: (end) => {
        if (end.code !== CALL_STATUS.OK) done(end);
        // The call was served, so do not report a status that implies no effect.
        else done(answer ?? localStatus("UNKNOWN", "No message received"));
      },
    };
    const call = new OutgoingCall(this, start, listener, this.#options.answerBytesMax);
    call.send(request, undefined, true);
    this.again(call);
    return () => call.cancel();
  }

  open(start: CallStart, listener: CallListener): OpenCall {
    const { answerBytesMax, streamedBytesMax = answerBytesMax } = this.#options;
    const call = new OutgoingCall(this, start, listener, streamedBytesMax);
    this.again(call);
    return {
      send: (message, taken, mayCompress) => call.send(message, taken, false, mayCompress),
      end: () => call.endInput(),
      cancel: () => call.cancel(),
      pause: () => call.setPaused(true),
      resume: () => call.setPaused(false),
    };
  }

  again(call: OutgoingCall): void {
    this.#waiting.add(call);
    // Always report the failure asynchronously.
    if (this.#isClosed) realTime.queueMicrotask(() => this.#failWaiting("the client is closed"));
    else if (this.isUp) this.#startWaitingCalls();
    else this.#begin();
  }

  forget(call: OutgoingCall): void {
    if (this.#waiting.delete(call)) this.#hold();
  }

  /** Lets in-flight calls finish, and uses a new connection for later ones. */
  renew(): void {
    const connection = this.#connection;
    this.#attempt?.abandon();
    this.#attempt = undefined;
    this.#lose(connection);
    connection?.leave();
    if (this.#waiting.size > 0 || this.#watchers.size > 0) this.#begin();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#attempt?.abandon();
    this.#attempt = undefined;
    this.#connection?.abandon();
    this.#notifyWatchers(false);
    this.#failWaiting("the client is closed");
  }

  #begin(): void {
    if (this.#attempt === undefined) {
      const { address, tls } = this.#options.place();
      let connection: ClientConnection | undefined;
      const attempt = new ConnectAttempt({
        address,
        tls,
        timeoutMs: this.#attemptMs,
        listener: {
          leaving: () => this.#lose(connection),
          closed: () => this.#lose(connection),
          hasRoom: () => this.#startWaitingCalls(),
          membersChanged: this.#options.onMembersChanged,
        },
        succeeded: (made, plain) => {
          connection = made;
          this.#succeeded(made, plain);
        },
        failed: (why) => this.#failed(why),
      });
      this.#attempt = attempt;
    }
    this.#hold();
  }

  #succeeded(connection: ClientConnection, plain: Socket): void {
    this.#attempt = undefined;
    this.#attemptMs = this.#options.attemptMs;
    this.#failure = undefined;
    this.#connection = connection;
    this.#socket = plain;
    plain.unref();
    new Keepalive(connection, this.#options);
    this.#startWaitingCalls();
    this.#notifyWatchers(true);
  }

  #failed(why: FailedAttempt): void {
    this.#attempt = undefined;
    this.#failure = why;
    this.#attemptMs = Math.min(2 * this.#attemptMs, this.#options.attemptMaxMs);
    // Retry after a timeout, since the name may now resolve to another address.
    const shouldRetry = why.isLate && this.#attemptMs < this.#options.attemptMaxMs;
    if (shouldRetry && (this.#waiting.size > 0 || this.#watchers.size > 0)) return this.#begin();
    this.#notifyWatchers(false);
    this.#failWaiting(`No connection established. Last error: ${why.reason}`);
  }

  /** Stops using `connection` for new calls. */
  #lose(connection: ClientConnection | undefined): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    if (!this.#isClosed && this.#waiting.size > 0) this.#begin();
  }

  #startWaitingCalls(): void {
    for (const call of this.#waiting) {
      const connection = this.#connection;
      if (connection?.canOpenStream !== true) return;
      this.#waiting.delete(call);
      call.begin(connection);
    }
  }

  #notifyWatchers(isUp: boolean): void {
    const watchers = [...this.#watchers];
    this.#watchers.clear();
    for (const callback of watchers) callback(isUp);
  }

  #failWaiting(details: string): void {
    const end = untouched(details);
    for (const call of [...this.#waiting]) call.fail(end);
  }

  /** Lets the attempt keep the process alive only while a caller is waiting for it. */
  #hold(): void {
    this.#attempt?.hold(this.#waiting.size > 0 || this.#watchers.size > 0);
  }
}
