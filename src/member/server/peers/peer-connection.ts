import { Backoff } from "../../../base/timing/backoff.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type {
  CallChannel,
  CallEnd,
  CallHeaders,
  OpenCall,
  ReceivedHeaders,
} from "../../../wire/rpc/call-types.ts";
import { PEER_PATHS } from "../wire/peer-methods.ts";
import { reasonOf } from "./call-end.ts";
import { ReadIndexStream } from "./read-index-stream.ts";

export interface PeerConnectionOptions {
  readonly dial: () => CallChannel;
  /** Returns this node's current identity headers, which are sent with every call. */
  readonly headers: () => CallHeaders;
  /** Returns why the responding node is not the expected peer, or `undefined` if it is. */
  readonly refuse: (headers: ReceivedHeaders) => string | undefined;
  readonly onAppendResponse: (bytes: Uint8Array) => void;
  readonly onReadIndexResponse: (bytes: Uint8Array) => void;
  /**
   * Called once per lost connection. `wasGreeted` says whether the handshake had completed. `end` is
   * absent if this side closed the connection.
   */
  readonly onLost: (reason: string, wasGreeted: boolean, end?: CallEnd) => void;
  /** Called when the peer rejects this node. */
  readonly onRefused: (trailers: ReceivedHeaders) => void;
  readonly nowMs: () => number;
  readonly random: () => number;
  /** Maximum bytes queued on the stream and not yet flushed to the socket. */
  readonly queueBytesMax: number;
  /** How long to wait for any data after a write before reconnecting. See `#silenceTimeoutMs`. */
  readonly silenceMs: number;
  /** Timeout for unary calls. */
  readonly callTimeoutMs: number;
}

/** Fraction of `silenceMs` after which heartbeats also use a separate connection. */
const stallFraction = 0.3;
/** Idle connections time out after this multiple of `silenceMs`, as they only carry keepalives. */
const idleTimeoutFactor = 3;
const reconnectFirstMs = 50;
const reconnectMaxMs = 1000;

/**
 * The connection to one peer, carrying a long-lived append stream and unary calls. It opens on the
 * first send, closes if the peer rejects us, fails or goes silent, and reopens after a backoff.
 * Messages for an unreachable peer are dropped and the core is notified, so a dead peer costs no
 * memory.
 */
export class PeerConnection {
  readonly #options: PeerConnectionOptions;
  readonly #backoff: Backoff;
  #calls: CallChannel | undefined;
  #stream: OpenCall | undefined;
  #readIndexStream: ReadIndexStream | undefined;
  #queuedBytes = 0;
  /**
   * The largest append since the queue was last empty. It does not count against the limit, because
   * it may hold an entry that was logged under larger limits.
   */
  #largestBytes = 0;
  /** Time of the oldest write or handshake that has had no response. */
  #unansweredSinceMs: number | undefined;
  /** The received byte count at the last check. `#heardMs` is when it last changed. */
  #bytesReceived: number | undefined;
  #heardMs = 0;
  #retryAtMs = 0;
  /** Whether the handshake has completed on this connection. */
  #isEstablished = false;
  #closed = false;

  constructor(options: PeerConnectionOptions) {
    this.#options = options;
    this.#backoff = new Backoff(
      { firstMs: reconnectFirstMs, maxMs: reconnectMaxMs },
      options.random,
    );
  }

  /** Bytes written to the stream but not yet flushed to the socket. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Whether the handshake has completed on this connection. */
  get isGreeted(): boolean {
    return this.#isEstablished;
  }

  /** See `CallChannel.probe`. */
  probe(done: (roundTripMs: number) => void): boolean {
    return this.#calls?.probe?.(done) === true;
  }

  /** Whether responses are so overdue that the next heartbeat may arrive too late. */
  get isStalled(): boolean {
    const sinceMs = this.#unansweredSinceMs;
    if (!this.#isEstablished || sinceMs === undefined) return false;
    return this.#options.nowMs() - sinceMs >= stallFraction * this.#options.silenceMs;
  }

  /** Connects eagerly, unless already connected or backing off. */
  prepare(): void {
    if (this.#closed) return;
    // An attempt can hang on the old address of a replaced peer, so it times out even if unused.
    if (this.#isEstablished) this.#checkIdle();
    else this.#ready();
  }

  /** Writes an append request to the stream. Returns false if it was dropped. */
  append(bytes: Uint8Array, mayCompress = false): boolean {
    if (!this.#ready()) return false;
    const stream = this.#stream!;
    this.#largestBytes = Math.max(this.#queuedBytes === 0 ? 0 : this.#largestBytes, bytes.length);
    if (this.#queuedBytes + bytes.length - this.#largestBytes > this.#options.queueBytesMax) {
      this.#fail(`send queue exceeds ${this.#options.queueBytesMax} bytes`);
      return false;
    }
    this.#queuedBytes += bytes.length;
    stream.send(
      bytes,
      () => {
        if (this.#stream === stream) this.#queuedBytes -= bytes.length;
      },
      mayCompress,
    );
    return true;
  }

  /** Sends a ReadIndex request. As with unary calls, a missing response is not reported. */
  askReadIndex(bytes: Uint8Array): void {
    if (this.#ready()) this.#readIndexStream?.ask(bytes);
  }

  /** Makes a unary call. A missing response is not reported, because the core retries. */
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
      if (!(answer instanceof Uint8Array)) this.#checkRejection(answer);
      else if (accepted) {
        if (this.#calls === calls) this.#unansweredSinceMs = undefined;
        onAnswer(answer);
      }
    });
  }

  /** Reconnects to force a new handshake. During a backoff, this happens once the delay is over. */
  renew(): void {
    if (this.#closed) return;
    this.#release();
    this.prepare();
  }

  close(): void {
    this.#closed = true;
    this.#release();
  }

  /** Whether the connection is writable. Opens it if the backoff has elapsed. */
  #ready(): boolean {
    if (this.#closed) return false;
    const now = this.#options.nowMs();
    if (this.#stream === undefined) {
      if (now < this.#retryAtMs) return false;
      this.#open();
    }
    if (this.#unansweredSinceMs === undefined) this.#unansweredSinceMs = now;
    const patienceMs = this.#silenceTimeoutMs;
    const silentSinceMs = Math.max(this.#unansweredSinceMs, this.#lastHeardMs(now));
    if (now - silentSinceMs <= patienceMs) return true;
    // A partition produces no socket error, and TCP's growing retransmit delay would stall recovery
    // after it heals. Reconnect at a steady rate instead.
    this.#fail(`silent for ${patienceMs} ms`);
    return false;
  }

  /**
   * Returns when data last arrived. A peer that is receiving a large entry over a slow link has not
   * responded yet, but is still alive.
   */
  #lastHeardMs(now: number): number {
    const bytes = this.#calls?.bytesReceived;
    if (bytes !== this.#bytesReceived) {
      this.#bytesReceived = bytes;
      this.#heardMs = now;
    }
    return this.#heardMs;
  }

  /** Detects a dead idle connection by the absence of keepalives. */
  #checkIdle(): void {
    const now = this.#options.nowMs();
    const silentMs = now - this.#lastHeardMs(now);
    if (this.#bytesReceived === undefined) return;
    if (this.#unansweredSinceMs !== undefined) return;
    const patienceMs = idleTimeoutFactor * this.#options.silenceMs;
    if (silentMs > patienceMs) this.#fail(`no keepalive for ${patienceMs} ms`);
  }

  /**
   * The current silence timeout. A handshake can outlast the normal timeout (TLS, high latency, an
   * overloaded machine), so with a fixed timeout every connection attempt might fail. Every second
   * attempt therefore gets twice as long, and every fourth attempt gets four times as long. The
   * other attempts keep the short timeout, because after a partition heals, a new attempt connects
   * sooner than one that is already waiting.
   */
  get #silenceTimeoutMs(): number {
    const { silenceMs } = this.#options;
    if (this.#isEstablished) return silenceMs;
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
        if (this.#readIndexStream !== questions) return;
        this.#unansweredSinceMs = undefined;
        onReadIndexResponse(bytes);
      },
    });
    const start = {
      path: PEER_PATHS.streamAppendEntries,
      isGathered: true,
      offersCompression: true,
      headers: headers(),
      greeted: (answer: ReceivedHeaders) => this.#onHandshake(stream, answer),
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
    this.#readIndexStream = questions;
    this.#stream = stream;
    this.#unansweredSinceMs = undefined;
  }

  #onHandshake(stream: OpenCall, headers: ReceivedHeaders): void {
    if (this.#stream !== stream) return;
    const reason = this.#options.refuse(headers);
    if (reason !== undefined) {
      this.#fail(reason);
      return;
    }
    this.#unansweredSinceMs = undefined;
    this.#isEstablished = true;
    this.#backoff.reset();
  }

  #checkRejection({ code, metadata }: CallEnd): void {
    if (code === CALL_STATUS.PERMISSION_DENIED) this.#options.onRefused(metadata);
  }

  #ended(stream: OpenCall, end: CallEnd): void {
    if (this.#stream !== stream) return;
    this.#checkRejection(end);
    this.#fail(reasonOf(end), end);
  }

  #fail(reason: string, end?: CallEnd): void {
    const wasGreeted = this.#isEstablished;
    this.#release();
    this.#retryAtMs = this.#options.nowMs() + this.#backoff.nextMs();
    if (!this.#closed) this.#options.onLost(reason, wasGreeted, end);
  }

  #release(): void {
    const stream = this.#stream;
    const calls = this.#calls;
    const questions = this.#readIndexStream;
    this.#stream = undefined;
    this.#readIndexStream = undefined;
    this.#calls = undefined;
    this.#queuedBytes = 0;
    this.#unansweredSinceMs = undefined;
    this.#bytesReceived = undefined;
    this.#heardMs = 0;
    this.#isEstablished = false;
    questions?.close();
    stream?.cancel();
    calls?.close();
  }
}
