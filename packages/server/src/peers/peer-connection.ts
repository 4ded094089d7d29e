import { Backoff } from "@d-engine/core";
import {
  CALL_STATUS,
  type CallChannel,
  type CallEnd,
  type CallHeaders,
  type OpenCall,
  type ReceivedHeaders,
} from "@d-engine/rpc";
import { reasonOf } from "./call-end.js";
import { PEER_PATHS } from "./peer-methods.js";
import { ReadIndexStream } from "./read-index-stream.js";

export interface PeerConnectionOptions {
  /** A new connection to the peer. */
  readonly dial: () => CallChannel;
  /** Sent with every call: who this node is then. */
  readonly headers: () => CallHeaders;
  /** Why the answering node is not the one meant; `undefined` when it is. */
  readonly refuse: (headers: ReceivedHeaders) => string | undefined;
  readonly onAppendResponse: (bytes: Uint8Array) => void;
  readonly onReadIndexResponse: (bytes: Uint8Array) => void;
  /**
   * What was sent may be lost. Called once for each connection that ends. `wasGreeted`: whether the peer had
   * answered on it.
   */
  readonly onLost: (reason: string, wasGreeted: boolean) => void;
  /** The peer did not let this node in. */
  readonly onRefused: (trailers: ReceivedHeaders) => void;
  readonly nowMs: () => number;
  readonly random: () => number;
  /** Most bytes handed to the stream and not yet passed on to the socket. */
  readonly queueBytesMax: number;
  /** Longest wait for any sign of life on a connection that was written to; see `#patienceMs`. */
  readonly silenceMs: number;
  /** Deadline of the unary calls. */
  readonly callTimeoutMs: number;
}

/** Part of the longest silence after which heartbeats seek another way. */
const heldUpShare = 0.3;
/** Of a connection on which nothing is asked: it is silent for as long between two signs of life. */
const idlePatience = 3;
const reconnectFirstMs = 50;
const reconnectMaxMs = 1000;

/**
 * The way to one peer: a long-lived append stream and unary calls beside it on one connection.
 * Opened by the first thing to send, closed when the peer refuses, errs or falls silent, opened
 * again after a pause. Nothing is kept for a peer that is away: what cannot be sent is dropped
 * and the core told, so a dead peer costs no memory.
 */
export class PeerConnection {
  readonly #options: PeerConnectionOptions;
  readonly #backoff: Backoff;
  #calls: CallChannel | undefined;
  #stream: OpenCall | undefined;
  #questions: ReadIndexStream | undefined;
  #queuedBytes = 0;
  /** When something was first written that nothing has come back for. */
  #unansweredSinceMs: number | undefined;
  /** What had come at the last look, and since when nothing has. */
  #bytesReceived: number | undefined;
  #heardMs = 0;
  #retryAtMs = 0;
  /** Whether the peer has answered on this connection. */
  #isGreeted = false;
  #closed = false;

  constructor(options: PeerConnectionOptions) {
    this.#options = options;
    this.#backoff = new Backoff(
      { firstMs: reconnectFirstMs, maxMs: reconnectMaxMs },
      options.random,
    );
  }

  /** Bytes written and not yet on their way. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Whether the peer has answered on this connection. */
  get isGreeted(): boolean {
    return this.#isGreeted;
  }

  /** Whether what was sent stays unanswered for so long that the next heartbeat may come too late. */
  get isHeldUp(): boolean {
    const sinceMs = this.#unansweredSinceMs;
    if (!this.#isGreeted || sinceMs === undefined) return false;
    return this.#options.nowMs() - sinceMs >= heldUpShare * this.#options.silenceMs;
  }

  /** Connects, unless it has or its pause lasts, so that whatever comes finds a way. */
  prepare(): void {
    if (this.#closed) return;
    if (this.#stream !== undefined) {
      this.#lookAtIdle();
      return;
    }
    if (this.#options.nowMs() >= this.#retryAtMs) this.#open();
  }

  /** Writes one append request to the stream; false when it was dropped. */
  append(bytes: Uint8Array): boolean {
    if (!this.#ready()) return false;
    const stream = this.#stream!;
    if (this.#queuedBytes + bytes.length > this.#options.queueBytesMax) {
      this.#fail(`more than ${this.#options.queueBytesMax} bytes are queued`);
      return false;
    }
    this.#queuedBytes += bytes.length;
    stream.send(bytes, () => {
      if (this.#stream === stream) this.#queuedBytes -= bytes.length;
    });
    return true;
  }

  /** Asks for a read index. No answer is reported, as of calls. */
  askReadIndex(bytes: Uint8Array): void {
    if (this.#ready()) this.#questions?.ask(bytes);
  }

  /** Makes one unary call. No answer is reported: the core asks again by itself. */
  call(path: string, bytes: Uint8Array, onAnswer: (bytes: Uint8Array) => void): void {
    if (!this.#ready()) return;
    const calls = this.#calls!;
    let accepted = false;
    const call = {
      path,
      headers: this.#options.headers(),
      timeoutMs: this.#options.callTimeoutMs,
      greeted: (headers: ReceivedHeaders) => {
        accepted = this.#options.refuse(headers) === undefined;
      },
    };
    calls.ask(call, bytes, (answer) => {
      if (!(answer instanceof Uint8Array)) this.#lookAt(answer);
      else if (accepted) {
        if (this.#calls === calls) this.#unansweredSinceMs = undefined;
        onAnswer(answer);
      }
    });
  }

  /** Connects anew, so that the peer looks at this node again; in a pause, when that is over. */
  renew(): void {
    if (this.#closed) return;
    this.#release();
    this.prepare();
  }

  close(): void {
    this.#closed = true;
    this.#release();
  }

  /** Whether something may be written now; opens the connection when its time has come. */
  #ready(): boolean {
    if (this.#closed) return false;
    const now = this.#options.nowMs();
    if (this.#stream === undefined) {
      if (now < this.#retryAtMs) return false;
      this.#open();
    }
    if (this.#unansweredSinceMs === undefined) this.#unansweredSinceMs = now;
    const patienceMs = this.#patienceMs;
    const silentSinceMs = Math.max(this.#unansweredSinceMs, this.#lastHeardMs(now));
    if (now - silentSinceMs <= patienceMs) return true;
    // A cut network gives no error: the socket would try again ever more rarely, and a healed
    // network would find it waiting. A new connection is tried at a steady pace instead.
    this.#fail(`silent for ${patienceMs} ms`);
    return false;
  }

  /**
   * When a byte last came. A peer that takes a large entry over a narrow way has no answer yet, and is
   * there all the same.
   */
  #lastHeardMs(now: number): number {
    const bytes = this.#calls?.bytesReceived;
    if (bytes !== this.#bytesReceived) {
      this.#bytesReceived = bytes;
      this.#heardMs = now;
    }
    return this.#heardMs;
  }

  /** On a connection that is kept for later nobody misses an answer, but signs of life come all the time. */
  #lookAtIdle(): void {
    const now = this.#options.nowMs();
    const silentMs = now - this.#lastHeardMs(now);
    if (!this.#isGreeted || this.#bytesReceived === undefined) return;
    if (this.#unansweredSinceMs !== undefined) return;
    const patienceMs = idlePatience * this.#options.silenceMs;
    if (silentMs > patienceMs) this.#fail(`no sign of life for ${patienceMs} ms`);
  }

  /**
   * A handshake may take longer than silence on a connection that stands: over TLS, far away, on a
   * machine at its end. If each attempt were given up alike, none would ever succeed; so every second
   * one in a row has twice the time, and every fourth four times. Not all of them: behind a network
   * that was cut and is healed, a new attempt is faster than one that waits.
   */
  get #patienceMs(): number {
    const { silenceMs } = this.#options;
    if (this.#isGreeted) return silenceMs;
    const attempt = this.#backoff.failures + 1;
    if (attempt % 4 === 0) return 4 * silenceMs;
    return attempt % 2 === 0 ? 2 * silenceMs : silenceMs;
  }

  #open(): void {
    const { dial, headers, refuse, onReadIndexResponse } = this.#options;
    const calls = dial();
    const questions = new ReadIndexStream({
      calls,
      headers,
      refuse,
      onAnswer: (bytes) => {
        if (this.#questions !== questions) return;
        this.#unansweredSinceMs = undefined;
        onReadIndexResponse(bytes);
      },
      call: (bytes) => this.call(PEER_PATHS.readIndex, bytes, onReadIndexResponse),
    });
    const start = {
      path: PEER_PATHS.streamAppendEntries,
      isGathered: true,
      headers: headers(),
      greeted: (answer: ReceivedHeaders) => this.#greeted(stream, answer),
    };
    const stream = calls.open(start, {
      received: (bytes) => {
        if (this.#stream !== stream) return;
        this.#unansweredSinceMs = undefined;
        this.#options.onAppendResponse(bytes);
      },
      ended: (end) => this.#ended(stream, end),
    });
    this.#calls = calls;
    this.#questions = questions;
    this.#stream = stream;
    this.#unansweredSinceMs = undefined;
  }

  #greeted(stream: OpenCall, headers: ReceivedHeaders): void {
    if (this.#stream !== stream) return;
    const reason = this.#options.refuse(headers);
    if (reason !== undefined) {
      this.#fail(reason);
      return;
    }
    this.#unansweredSinceMs = undefined;
    this.#isGreeted = true;
    this.#backoff.reset();
  }

  #lookAt({ code, metadata }: CallEnd): void {
    if (code === CALL_STATUS.PERMISSION_DENIED) this.#options.onRefused(metadata);
  }

  #ended(stream: OpenCall, end: CallEnd): void {
    if (this.#stream !== stream) return;
    this.#lookAt(end);
    this.#fail(reasonOf(end));
  }

  #fail(reason: string): void {
    const wasGreeted = this.#isGreeted;
    this.#release();
    this.#retryAtMs = this.#options.nowMs() + this.#backoff.nextMs();
    if (!this.#closed) this.#options.onLost(reason, wasGreeted);
  }

  #release(): void {
    const stream = this.#stream;
    const calls = this.#calls;
    const questions = this.#questions;
    this.#stream = undefined;
    this.#questions = undefined;
    this.#calls = undefined;
    this.#queuedBytes = 0;
    this.#unansweredSinceMs = undefined;
    this.#bytesReceived = undefined;
    this.#heardMs = 0;
    this.#isGreeted = false;
    questions?.close();
    stream?.cancel();
    calls?.close();
  }
}
