import type { EngineError } from "../../../../base/errors.ts";
import { CALL_STATUS } from "../../../../wire/rpc/call-status.ts";
import type { CallHeaders } from "../../../../wire/rpc/call-types.ts";
import { COMPRESSION_HEADER, Compressor } from "../../../../wire/rpc/http2/compressor.ts";
import { ACCEPTED_ENCODINGS } from "../../../../wire/rpc/http2/decompression.ts";
import { H2_CODE } from "../../../../wire/rpc/http2/frame-types.ts";
import type { HeaderFields } from "../../../../wire/rpc/http2/header-encoder.ts";
import type { Http2Stream, StreamListener } from "../../../../wire/rpc/http2/http2-stream.ts";
import {
  type BadMessage,
  type MessageListener,
  MessageReader,
} from "../../../../wire/rpc/http2/message-reader.ts";
import type { RequestHeaders } from "../../../../wire/rpc/server/request-headers.ts";
import type { ServedEnd } from "../../../node/streams/call-end.ts";
import { StatusError } from "../../../node/streams/served-call.ts";
import { REQUEST_BYTES_BOUND } from "../message-sizes.ts";
import type { HeldRequest, RequestAccount } from "../request-memory.ts";

/** Receives the events of one gRPC call. */
export interface ExchangeListener {
  received(message: Buffer): void;
  inputEnded(): void;
  /** The request is malformed; the call must end with `error`. */
  garbled(error: StatusError): void;
  /**
   * The node needs to reclaim this request's memory. The call may fail with `refusal` only if it
   * has had no effect.
   */
  evicted(refusal: EngineError): void;
  /** The client canceled or disconnected before the call ended. */
  broken(): void;
}

// These headers are frozen, so that their HPACK encoding is cached.
const beginning: HeaderFields = Object.freeze([
  [":status", "200"],
  ["content-type", "application/grpc+proto"],
] as const);
const beginningWithEncodings: HeaderFields = Object.freeze([
  ...beginning,
  ["grpc-accept-encoding", ACCEPTED_ENCODINGS.join()],
] as const);
const okTrailers: HeaderFields = Object.freeze([
  ["grpc-status", String(CALL_STATUS.OK)],
  ["grpc-message", "OK"],
] as const);
/** The status for each kind of malformed message, matching the gRPC library. */
const statusOf = {
  tooLarge: "RESOURCE_EXHAUSTED",
  incomplete: "UNIMPLEMENTED",
  unknownEncoding: "UNIMPLEMENTED",
  garbled: "INTERNAL",
} as const;

/** Stop reading a stream's requests once this many response pieces are queued. */
const queuedPiecesMax = 16_384;
/** Complete requests below this size are not counted against the memory limit. */
const smallRequestBytes = 16 * 1024;

export interface ExchangeSetup {
  readonly requestBytesMax: number;
  readonly requests: RequestAccount;
  /** Whether the method takes exactly one message. */
  readonly isUnary: boolean;
}

/** One gRPC call on an HTTP/2 stream: headers and messages in both directions, then a status. */
export class GrpcExchange implements StreamListener, MessageListener, HeldRequest {
  readonly headers: RequestHeaders;
  readonly #stream: Http2Stream;
  readonly #reader: MessageReader;
  readonly #listener: ExchangeListener;
  readonly #requests: RequestAccount;
  readonly #isUnary: boolean;
  readonly #beginning: HeaderFields;
  readonly #compressor: Compressor | undefined;
  #compresses = false;
  #hasBegun = false;
  #isHurried = false;
  #isPaused = false;
  #isBackedUp = false;
  /** The size of a unary call's request, which stays in memory until the call ends. */
  #keptBytes = 0;
  #countedBytes = 0;

  constructor(
    stream: Http2Stream,
    headers: RequestHeaders,
    { requestBytesMax, requests, isUnary }: ExchangeSetup,
    listener: ExchangeListener,
  ) {
    this.#stream = stream;
    this.headers = headers;
    this.#listener = listener;
    this.#requests = requests;
    this.#isUnary = isUnary;
    const encoding = headers.first("grpc-encoding");
    const isAccepted = encoding === "" || ACCEPTED_ENCODINGS.includes(encoding);
    this.#beginning = isAccepted ? beginning : beginningWithEncodings;
    const offer = isUnary || encoding !== "gzip" ? "" : headers.first(COMPRESSION_HEADER);
    if (offer !== "") {
      this.#compressor = new Compressor(stream, offer);
      this.#beginning = [
        ...beginning,
        ["grpc-encoding", "gzip"],
        [COMPRESSION_HEADER, String(requestBytesMax)],
      ];
    }
    this.#reader = new MessageReader(this, requestBytesMax, encoding, stream);
    if (isUnary) this.#reader.expectOne();
    stream.onOver = () => this.#stopReading();
    this.timeoutMs = timeoutOf(headers.first("grpc-timeout"));
    if (this.timeoutMs !== undefined) stream.deadlineMs = stream.openedMs + this.timeoutMs;
  }

  /** The client's timeout for the call, or `undefined` if it set none. */
  readonly timeoutMs: number | undefined;

  get isOver(): boolean {
    return this.#stream.isOver;
  }

  received(part: Buffer, isLast: boolean): void {
    this.#reader.push(part, isLast);
    this.#countMemory();
  }

  message(bytes: Buffer): void {
    if (this.#isUnary) this.#keptBytes = bytes.length;
    this.#listener.received(bytes);
    this.#countMemory();
  }

  ended(): void {
    this.#listener.inputEnded();
  }

  failed(kind: BadMessage, message: string): void {
    this.#listener.garbled(new StatusError(statusOf[kind], message));
  }

  evict(refusal: EngineError): void {
    this.#stream.guard(() => this.#listener.evicted(refusal));
  }

  /** Runs deferred work; an exception closes the connection. */
  guard(work: () => void): void {
    this.#stream.guard(work);
  }

  expired(): void {
    const details = "the call's deadline has passed";
    this.fail({ code: CALL_STATUS.DEADLINE_EXCEEDED, details, trailers: none });
    this.broken();
  }

  broken(): void {
    this.#listener.broken();
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#reader.setPaused(isPaused || this.#isBackedUp);
  }

  /** Sends the response headers, unless they have already been sent. */
  begin(headers: CallHeaders = none): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.#stream.sendHeaders(withMore(this.#beginning, headers));
  }

  send(pieces: readonly Uint8Array[], taken?: () => void): void {
    if (this.#isHurried) this.#stream.writer.flushSoon();
    this.begin();
    if (this.#compresses && pieces.length === 1)
      return this.#compressor!.send(pieces[0]!, taken, true);
    if (this.#isBackedUp || this.#stream.queuedPieces < queuedPiecesMax) {
      return this.#stream.send(pieces, taken);
    }
    this.#setBackedUp(true);
    this.#stream.send(pieces, () => {
      this.#setBackedUp(false);
      taken?.();
    });
  }

  /** Sends the first part of a message of `size` bytes. `continueMessage` must send the rest. */
  startMessage(size: number, part: Uint8Array): void {
    this.begin();
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(size, 1);
    this.#stream.sendBody(Buffer.concat([prefix, part]));
  }

  continueMessage(part: Uint8Array, taken: () => void): void {
    if (part.length === 0) taken();
    else this.#stream.sendBody(part, taken);
  }

  /** From now on, flushes messages as soon as the callback that sends them returns. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** From now on, compresses long messages if the client has offered that. Send one at a time. */
  compress(): void {
    this.#compresses = this.#compressor !== undefined;
  }

  /** From now on, a received message is valid only until the listener returns. */
  lend(): void {
    this.#reader.lend();
  }

  /** From now on, accepts messages up to the largest `requestBytesMax` that a node can have. */
  acceptAnySize(): void {
    this.#reader.allow(REQUEST_BYTES_BOUND);
  }

  /** Ends the call with status OK, after all queued messages. */
  end(trailers: CallHeaders = none): void {
    this.begin();
    this.#stream.end(withMore(okTrailers, trailers));
  }

  fail({ code, details, trailers }: ServedEnd): void {
    const status = [
      ["grpc-status", String(code)],
      ["grpc-message", percentEncoded(details)],
    ] as const;
    const fields = this.#hasBegun ? status : [...this.#beginning, ...status];
    this.#hasBegun = true;
    this.#stopReading();
    this.#stream.end(withMore(fields, trailers));
  }

  /** Resets the stream immediately, dropping any unsent data. */
  cutOff(): void {
    this.#stream.reset(H2_CODE.cancel);
  }

  #setBackedUp(isBackedUp: boolean): void {
    this.#isBackedUp = isBackedUp;
    this.setPaused(this.#isPaused);
  }

  #stopReading(): void {
    this.#reader.stop();
    this.#keptBytes = 0;
    this.#countMemory();
  }

  #countMemory(): void {
    const kept = this.#keptBytes < smallRequestBytes ? 0 : this.#keptBytes;
    const bytes = this.#reader.bufferedBytes + kept;
    if (bytes === this.#countedBytes) return;
    this.#countedBytes = bytes;
    if (this.#reader.isOversized) this.#requests.setOversized(this, bytes);
    else this.#requests.set(this, bytes);
  }
}

const none: CallHeaders = {};

/** Appends headers. With none to add, returns `fields` itself to reuse its cached encoding. */
function withMore(fields: HeaderFields, more: CallHeaders): HeaderFields {
  if (more === none) return fields;
  const added = Object.entries(more);
  return added.length === 0 ? fields : [...fields, ...added];
}

const unitMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1 / 1_000,
  n: 1 / 1_000_000,
};

/** Parses a `grpc-timeout` header into whole milliseconds, at least 1. */
export function timeoutOf(header: string): number | undefined {
  if (header === "") return undefined;
  const [, amount, unit = ""] = /^(\d{1,8})([HMSmun])$/.exec(header) ?? [];
  return amount === undefined ? undefined : Math.max(1, Math.floor(Number(amount) * unitMs[unit]!));
}
/** Status details are truncated to this size, so that they fit within clients' header limits. */
const detailBytesMax = 4_096;

/** Percent-encodes `%` and every byte that is not printable ASCII. */
function percentEncoded(text: string): string {
  const bytes = Buffer.from(text).subarray(0, detailBytesMax);
  let encoded = "";
  for (const byte of bytes) {
    const isPlain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    encoded += isPlain
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return encoded;
}
