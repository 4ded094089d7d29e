import {
  type BadMessage,
  CALL_STATUS,
  type CallHeaders,
  H2_CODE,
  type HeaderFields,
  type Http2Stream,
  MessageReader,
  type StreamListener,
} from "@d-engine/client";
import { type ServedEnd, StatusError } from "@d-engine/node";
import type { RequestHeaders } from "./request-headers.js";

/** Whoever serves a call. */
export interface ExchangeListener {
  received(message: Buffer): void;
  inputEnded(): void;
  /** What arrived is no request; the call is to be ended with this. */
  garbled(error: StatusError): void;
  /** The caller canceled or is gone, before the call had ended. */
  broken(): void;
}

// Frozen, so that their encoded form is remembered.
const beginning: HeaderFields = Object.freeze([
  [":status", "200"],
  ["content-type", "application/grpc+proto"],
] as const);
const endedWell: HeaderFields = Object.freeze([
  ["grpc-status", String(CALL_STATUS.OK)],
  ["grpc-message", "OK"],
] as const);
/** As the gRPC library answers what is no message. */
const statusOf = {
  tooLarge: "RESOURCE_EXHAUSTED",
  incomplete: "UNIMPLEMENTED",
  unknownEncoding: "UNIMPLEMENTED",
  garbled: "INTERNAL",
} as const;

/** One call of gRPC on a stream of HTTP/2: messages and headers in both directions, and a status. */
export class GrpcExchange implements StreamListener {
  readonly headers: RequestHeaders;
  readonly #stream: Http2Stream;
  readonly #reader: MessageReader;
  readonly #listener: ExchangeListener;
  #hasBegun = false;
  #isHurried = false;
  #isLent = false;
  #isPaused = false;
  /** What has come while nothing was to be received; `undefined` is the end. */
  readonly #held: (Buffer | undefined)[] = [];
  /** Bytes of the request for which the caller was given no credit yet. */
  #unreadBytes = 0;

  constructor(
    stream: Http2Stream,
    headers: RequestHeaders,
    requestBytesMax: number,
    listener: ExchangeListener,
  ) {
    this.#stream = stream;
    this.headers = headers;
    this.#listener = listener;
    const own = {
      message: (bytes: Buffer) => this.#receive(bytes),
      ended: () => this.#receive(undefined),
      failed: (kind: BadMessage, message: string) =>
        this.#listener.garbled(new StatusError(statusOf[kind], message)),
    };
    this.#reader = new MessageReader(own, requestBytesMax, headers.first("grpc-encoding"));
    this.timeoutMs = timeoutOf(headers.first("grpc-timeout"));
    if (this.timeoutMs !== undefined) stream.deadlineMs = stream.openedMs + this.timeoutMs;
  }

  /** The time that the caller has given the call; `undefined` if it waits for as long as it takes. */
  readonly timeoutMs: number | undefined;

  get isOver(): boolean {
    return this.#stream.isOver;
  }

  received(part: Buffer, isLast: boolean): void {
    // While messages are held, the caller gets no credit, and stops by itself.
    const isRead = !this.#isPaused;
    this.#reader.push(part, isLast);
    if (isRead) this.#stream.read(part.length);
    else this.#unreadBytes += part.length;
  }

  expired(): void {
    const details = "the deadline of the call has passed";
    this.fail({ code: CALL_STATUS.DEADLINE_EXCEEDED, details, trailers: none });
    this.broken();
  }

  broken(): void {
    this.#held.length = 0;
    this.#listener.broken();
  }

  /** What was held is told later, as whoever goes on may not be ready for it within the same turn. */
  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    if (!isPaused) queueMicrotask(() => this.#flow());
  }

  /** Tells the caller that its call was taken up. Nothing if it knows already. */
  begin(headers: CallHeaders = none): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.#stream.sendHeaders(withMore(beginning, headers));
  }

  send(pieces: readonly Uint8Array[], taken?: () => void): void {
    if (this.#isHurried) this.#stream.writer.flushSoon();
    this.begin();
    this.#stream.send(pieces, taken);
  }

  /** From now on messages leave when the callback that sends them has ended. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** From now on a message is good only until the listener returns. */
  lend(): void {
    this.#isLent = true;
    this.#reader.lend();
  }

  /** Ends the call well, behind what was sent. */
  end(trailers: CallHeaders = none): void {
    this.begin();
    this.#stream.end(withMore(endedWell, trailers));
  }

  fail({ code, details, trailers }: ServedEnd): void {
    const status = [
      ["grpc-status", String(code)],
      ["grpc-message", percentEncoded(details)],
    ] as const;
    const fields = this.#hasBegun ? status : [...beginning, ...status];
    this.#hasBegun = true;
    this.#stream.end(withMore(fields, trailers));
  }

  /** Ends the call at once; what has not left is dropped. */
  cutOff(): void {
    this.#stream.reset(H2_CODE.cancel);
  }

  #flow(): void {
    while (!this.#isPaused && this.#held.length > 0) this.#tell(this.#held.shift());
    if (this.#isPaused || this.#unreadBytes === 0) return;
    const unread = this.#unreadBytes;
    this.#unreadBytes = 0;
    this.#stream.read(unread);
  }

  #receive(message: Buffer | undefined): void {
    if (!this.#isPaused && this.#held.length === 0) this.#tell(message);
    else this.#held.push(this.#isLent && message !== undefined ? Buffer.from(message) : message);
  }

  #tell(message: Buffer | undefined): void {
    if (message === undefined) this.#listener.inputEnded();
    else this.#listener.received(message);
  }
}

const none: CallHeaders = {};

/** The same list where there is nothing to add, as its encoded form is remembered. */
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

/** Whole milliseconds, at least one. */
function timeoutOf(header: string): number | undefined {
  if (header === "") return undefined;
  const [, amount, unit = ""] = /^(\d{1,8})([HMSmun])$/.exec(header) ?? [];
  return amount === undefined ? undefined : Math.max(1, Math.floor(Number(amount) * unitMs[unit]!));
}
/** A status with a very long text would not fit into the headers that clients take. */
const detailBytesMax = 4_096;

/** Printable ASCII without `%`; other bytes as two hexadecimal digits behind one. */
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
