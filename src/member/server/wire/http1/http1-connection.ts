import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { realTime } from "../../../../base/timing/real-time.ts";
import type { PortEvents } from "../port-events.ts";
import type { PortMetrics } from "../port-metrics.ts";
import type { RequestTurns } from "../request-turns.ts";

export interface Http1Timeouts {
  /** Time allowed between connecting and the first byte. */
  readonly handshakeTimeoutMs: number;
  readonly slowRequestMs: number;
  readonly slowReaderMs: number;
  readonly connectionIdleMs: number;
}

export interface Http1ConnectionSetup extends Http1Timeouts {
  readonly turns: RequestTurns;
  readonly metrics: PortMetrics;
  readonly events: PortEvents;
  readonly handle: (
    request: IncomingMessage,
    response: ServerResponse,
    connection: Http1Connection,
  ) => void;
}

/** Bytes fed to the parser at a time. This limits how many pipelined requests it reads ahead. */
const parseBytes = 8 * 1024;
/**
 * Responses are written in pieces of this size, to distinguish a slow reader from a stalled one.
 */
const writeBytes = 256 * 1024;
/** How long a peer has to close its side after our last byte. */
const lingerMs = 1_000;
const requestTimeout = "HTTP/1.1 408 Request Timeout\r\nconnection: close\r\n\r\n";

/**
 * Sits between a socket and `node:http`, which would otherwise serve any number of pipelined
 * requests and wait forever for a slow reader. Serves one request at a time and stops reading while
 * more are queued.
 */
export class Http1Connection extends Duplex {
  /** The peer's `address:port`. */
  readonly name: string;
  readonly remoteAddress: string | undefined;
  readonly #socket: Socket;
  readonly #setup: Http1ConnectionSetup;
  /** The request being served, followed by any pipelined requests. */
  readonly #requests: (readonly [IncomingMessage, ServerResponse])[] = [];
  /** The request whose body may still be arriving. */
  #newest: IncomingMessage | undefined;
  #unparsed: Buffer | undefined;
  #isParserReady = true;
  #isWaitingForTurn = false;
  #hasInputEnded = false;
  #isClosing = false;
  /** Receives the input instead of `node:http`, after an upgrade to another protocol. */
  #upgraded: ((bytes: Buffer) => void) | undefined;
  /** Whether the connection was upgraded, and the client has sent nothing since. */
  #isSilent = false;
  /** When the current request began to arrive; `undefined` between requests. */
  #receivingSinceMs: number | undefined;
  #isInHeaders = false;
  /** When the connection last accepted a write, or became idle. */
  #activeMs = realTime.nowMs();

  constructor(socket: Socket, setup: Http1ConnectionSetup) {
    super();
    this.#socket = socket;
    this.#setup = setup;
    this.remoteAddress = socket.remoteAddress;
    this.name = `${socket.remoteAddress}:${socket.remotePort}`;
    socket.on("data", (chunk: Buffer) => {
      this.#unparsed = this.#unparsed ? Buffer.concat([this.#unparsed, chunk]) : chunk;
      this.#parse(setup.turns.isBusy);
    });
    socket.once("end", () => {
      this.#hasInputEnded = true;
      this.#parse();
    });
    // A failed socket also emits "close".
    socket.on("error", () => undefined);
    socket.once("close", () => this.destroy());
  }

  /** Runs `work`; an exception closes this connection instead of crashing the process. */
  guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#setup.events.bug(this.name, error);
      this.destroy();
    }
  }

  /** Called when `node:http` has parsed a request's headers. */
  opened(request: IncomingMessage, response: ServerResponse): void {
    this.#newest = request;
    this.#isInHeaders = false;
    this.#receivingSinceMs ??= realTime.nowMs();
    this.#requests.push([request, response]);
    if (this.#requests.length === 1) this.#serveNext();
  }

  /** Passes all further input to `received`. The current request lasts until the connection closes. */
  upgrade(received: (bytes: Buffer) => void): void {
    this.#upgraded = received;
    this.#isSilent = true;
  }

  /** Closes the connection after the current response. */
  drain(): void {
    this.#isClosing = true;
    if (this.#isIdle) this.destroy();
  }

  /** Closes the connection if any timeout has expired. */
  sweep(nowMs: number): void {
    const { metrics, slowReaderMs, slowRequestMs, connectionIdleMs } = this.#setup;
    const quietMs = nowMs - this.#activeMs;
    if (this.writableLength > 0) {
      if (quietMs < slowReaderMs) return;
      metrics.slowReaders += 1;
      this.destroy();
    } else if (this.writableEnded) {
      if (quietMs >= lingerMs) this.destroy();
    } else if (this.#receivingSinceMs !== undefined && this.#awaitsRequest) {
      if (nowMs - this.#receivingSinceMs < slowRequestMs) return;
      metrics.slowRequests += 1;
      // A 408 must not be mistaken for the response to an earlier request, which may have taken effect.
      const [request, response] = this.#requests[0] ?? [];
      const isUnanswered = this.#isInHeaders
        ? request === undefined
        : response?.headersSent === false;
      if (isUnanswered) this.#socket.write(requestTimeout);
      this.destroy();
    } else if (this.#socket.bytesRead === 0) {
      if (quietMs < this.#setup.handshakeTimeoutMs) return;
      metrics.handshakes += 1;
      this.destroy();
    } else if (this.#isIdle && quietMs >= connectionIdleMs) this.destroy();
  }

  get #isIdle(): boolean {
    return this.#requests.length === 0 || this.#isSilent;
  }

  /** Whether a request is overdue if incomplete. Its body may stay open while a response streams. */
  get #awaitsRequest(): boolean {
    const response = this.#requests[0]?.[1];
    const isDuplex = !this.#isInHeaders && response?.headersSent && !response.writableEnded;
    return this.#requests.length <= 1 && !isDuplex;
  }

  override _read(): void {
    if (this.#isParserReady) return;
    this.#isParserReady = true;
    this.#parse();
  }

  override _writev(chunks: { readonly chunk: Buffer }[], done: () => void): void {
    const pieces: Buffer[] = [];
    for (const { chunk } of chunks) {
      for (let at = 0; at < chunk.length; at += writeBytes) {
        pieces.push(chunk.subarray(at, at + writeBytes));
      }
    }
    this.#writeFrom(pieces, 0, done);
  }

  override _final(done: () => void): void {
    // Closing while a request is still arriving would reset the connection, and could lose the response.
    const mayReceive = this.#receivingSinceMs !== undefined || this.#upgraded !== undefined;
    if (!mayReceive) this.#socket.destroySoon();
    else this.#socket.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#unparsed = undefined;
    this.#socket.destroy();
    done(error);
  }

  #writeFrom(pieces: readonly Buffer[], from: number, done: () => void): void {
    this.#activeMs = realTime.nowMs();
    if (from === pieces.length) return this.guard(done);
    let next = from;
    this.#socket.cork();
    for (let bytes = 0; next < pieces.length - 1 && bytes + pieces[next]!.length < writeBytes;) {
      bytes += pieces[next]!.length;
      this.#socket.write(pieces[next++]!);
    }
    this.#socket.write(pieces[next]!, (error) => {
      if (error) this.destroy();
      else this.#writeFrom(pieces, next + 1, done);
    });
    this.#socket.uncork();
  }

  /** Feeds the parser while it is ready, no request is queued and the time slice is not used up. */
  #parse(mustWait = false): void {
    let isSpent = mustWait;
    while (this.#unparsed !== undefined && this.#isParserReady && this.#requests.length <= 1) {
      if (this.#isWaitingForTurn) break;
      if (isSpent) this.#waitForTurn();
      else this.#feed(this.#unparsed);
      isSpent = this.#unparsed !== undefined && this.#setup.turns.isSpent();
    }
    if (this.#unparsed !== undefined) this.#socket.pause();
    else if (this.#hasInputEnded) this.push(null);
    else this.#socket.resume();
  }

  #feed(unparsed: Buffer): void {
    this.#unparsed = unparsed.length > parseBytes ? unparsed.subarray(parseBytes) : undefined;
    const upgraded = this.#upgraded;
    if (upgraded !== undefined) {
      this.#isSilent = false;
      return this.guard(() => upgraded(unparsed.subarray(0, parseBytes)));
    }
    if (this.#receivingSinceMs === undefined) {
      this.#receivingSinceMs = realTime.nowMs();
      this.#isInHeaders = true;
    }
    this.guard(() => {
      this.#isParserReady = this.push(unparsed.subarray(0, parseBytes));
    });
  }

  /** Call this after `node:http` has parsed a chunk. */
  parsed(): void {
    if (!this.#isInHeaders && this.#newest?.complete === true) this.#receivingSinceMs = undefined;
  }

  #waitForTurn(): void {
    this.#isWaitingForTurn = true;
    this.#setup.turns.wait(() => {
      this.#isWaitingForTurn = false;
      this.#parse();
    });
  }

  #serveNext(): void {
    const [request, response] = this.#requests[0]!;
    response.once("close", () => this.#served());
    this.guard(() => this.#setup.handle(request, response, this));
  }

  #served(): void {
    this.#requests.shift();
    this.#activeMs = realTime.nowMs();
    if (this.#isClosing) this.end();
    // Skip the queued requests: their responses cannot be sent, so they must not take effect.
    if (this.destroyed || this.writableEnded) return;
    // The time that a request spent waiting for earlier ones does not count against its sender.
    if (this.#receivingSinceMs !== undefined) this.#receivingSinceMs = this.#activeMs;
    // Responses can complete synchronously, so pipelined requests might otherwise never yield.
    const { turns } = this.#setup;
    if (this.#requests.length === 0) this.#parse(this.#unparsed !== undefined && turns.isBusy);
    else if (turns.isBusy) turns.wait(() => this.#servePipelined());
    else this.#servePipelined();
  }

  #servePipelined(): void {
    if (this.destroyed) return;
    this.#serveNext();
    this.#parse();
  }
}
