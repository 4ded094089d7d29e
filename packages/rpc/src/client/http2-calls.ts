import type { Socket } from "node:net";
import { CALL_STATUS } from "../call-status.js";
import type { CallChannel, CallEnd, CallListener, CallStart, OpenCall } from "../call-types.js";
import { endedHere } from "./call-result.js";
import type { ClientConnection } from "./client-connection.js";
import type { TlsContext } from "./client-tls.js";
import { ConnectAttempt, type FailedAttempt } from "./connect-attempt.js";
import { Keepalive, type KeepaliveOptions } from "./keepalive.js";
import { type CallWay, OutgoingCall } from "./outgoing-call.js";

/**
 * What connections are made with.
 * @internal
 */
export interface Http2CallsOptions extends KeepaliveOptions {
  /** What the node calls itself in headers. */
  readonly authority: string;
  /** Where to connect, and how it is encrypted; asked for each attempt. */
  readonly place: () => { readonly address: string; readonly tls: TlsContext | undefined };
  /** Bytes of the largest answer to a call with one; -1: any. */
  readonly answerBytesMax: number;
  /** Bytes of the largest message of a call in which they go on. @defaultValue `answerBytesMax` */
  readonly streamedBytesMax?: number;
  /** How long the first attempt to connect may take, and the longest; each has twice the time of the one before. */
  readonly attemptMs: number;
  readonly attemptMaxMs: number;
}

/**
 * Calls over gRPC, in our own framing of HTTP/2. Connects at the first call, and again when the connection
 * has ended.
 * @internal
 */
export class Http2Calls implements CallChannel, CallWay {
  readonly authority: string;
  readonly scheme: "http" | "https";
  readonly #options: Http2CallsOptions;
  /** Calls that have not begun. */
  readonly #waiting = new Set<OutgoingCall>();
  /** Told once whether there is a connection. */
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

  get bytesReceived(): number | undefined {
    return this.#socket?.bytesRead;
  }

  /** Of the newest attempt that has ended; `undefined` since there is a connection. */
  get failure(): FailedAttempt | undefined {
    return this.#failure;
  }

  /** Whether the other side has taken the connection that is being made. */
  get isTaken(): boolean {
    return this.#attempt?.wasTaken === true;
  }

  /** Begins to connect, unless it has; tells once whether that succeeded. Returns what ends the waiting. */
  connect(told?: (isUp: boolean) => void): () => void {
    if (this.#isClosed || this.isUp) {
      told?.(this.isUp);
      return () => undefined;
    }
    if (told !== undefined) this.#watchers.add(told);
    this.#begin();
    return () => {
      if (told !== undefined) this.#watchers.delete(told);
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
        // By then the call was served.
        else done(answer ?? endedHere("UNKNOWN", "No message received"));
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
      send: (message, taken) => call.send(message, taken),
      end: () => call.endInput(),
      cancel: () => call.cancel(),
      pause: () => call.setPaused(true),
      resume: () => call.setPaused(false),
    };
  }

  again(call: OutgoingCall): void {
    this.#waiting.add(call);
    // Whoever makes a call is told of its end later.
    if (this.#isClosed) queueMicrotask(() => this.#failWaiting("the client is closed"));
    else if (this.isUp) this.#goOn();
    else this.#begin();
  }

  forget(call: OutgoingCall): void {
    if (this.#waiting.delete(call)) this.#hold();
  }

  /** Calls under way may end; the next ones get a new connection. */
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
    this.#tell(false);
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
          hasRoom: () => this.#goOn(),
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
    this.#goOn();
    this.#tell(true);
  }

  #failed(why: FailedAttempt): void {
    this.#attempt = undefined;
    this.#failure = why;
    this.#attemptMs = Math.min(2 * this.#attemptMs, this.#options.attemptMaxMs);
    // The name may lead elsewhere by now.
    const isWorthAnother = why.isLate && this.#attemptMs < this.#options.attemptMaxMs;
    if (isWorthAnother && (this.#waiting.size > 0 || this.#watchers.size > 0)) return this.#begin();
    this.#tell(false);
    this.#failWaiting(`No connection established. Last error: ${why.reason}`);
  }

  /** No call begins on this connection any more. */
  #lose(connection: ClientConnection | undefined): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    if (!this.#isClosed && this.#waiting.size > 0) this.#begin();
  }

  #goOn(): void {
    for (const call of this.#waiting) {
      const connection = this.#connection;
      if (connection?.hasPlace !== true) return;
      this.#waiting.delete(call);
      call.begin(connection);
    }
  }

  #tell(isUp: boolean): void {
    const watchers = [...this.#watchers];
    this.#watchers.clear();
    for (const told of watchers) told(isUp);
  }

  #failWaiting(details: string): void {
    const end = endedHere("UNAVAILABLE", details);
    for (const call of [...this.#waiting]) call.fail(end);
  }

  /** An attempt that nobody waits for keeps no process alive. */
  #hold(): void {
    this.#attempt?.hold(this.#waiting.size > 0 || this.#watchers.size > 0);
  }
}
