import { timerMsMax } from "../../../base/long-timer.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import { CALL_STATUS } from "../call-status.ts";
import type { CallEnd, CallListener, CallStart } from "../call-types.ts";
import { COMPRESSION_HEADER, Compressor } from "../http2/compressor.ts";
import { H2_CODE } from "../http2/frame-types.ts";
import type { HeaderFields } from "../http2/header-encoder.ts";
import type { HeaderList } from "../http2/header-list.ts";
import type { BrokenStream, Http2Stream, StreamListener } from "../http2/http2-stream.ts";
import { type BadMessage, MessageReader } from "../http2/message-reader.ts";
import { startTimer } from "../http2/timers.ts";
import { endOfHeaders, localStatus, statusOfReset } from "./call-result.ts";
import type { ClientConnection } from "./client-connection.ts";

/** The channel operations that an outgoing call needs. */
export interface CallOwner {
  readonly authority: string;
  readonly scheme: "http" | "https";
  /** Queues the call to start, or to restart if the server has not processed any of it. */
  again(call: OutgoingCall): void;
  /** Removes a finished call from the queue. */
  forget(call: OutgoingCall): void;
}

interface BufferedMessage {
  readonly message: Uint8Array;
  readonly isLast: boolean;
  readonly mayCompress: boolean;
  taken: (() => void) | undefined;
}

/** The longest timeout that both peers support. */
const timeoutMsMax = Math.floor(timerMsMax / 1_000) * 1_000;
/** Maximum sent bytes to keep for a retry. Larger calls are not retried. */
const keptBytesMax = 4 * 1024 * 1024;

/** One outgoing gRPC call, including any time spent waiting for a connection. */
export class OutgoingCall implements StreamListener {
  readonly #owner: CallOwner;
  readonly #start: CallStart;
  readonly #listener: CallListener;
  readonly #bytesMax: number;
  readonly #deadlineMs: number;
  #timer: Timer | undefined;
  #stream: Http2Stream | undefined;
  #reader: MessageReader | undefined;
  #compressor: Compressor | undefined;
  /** Sent messages, kept for a transparent retry until the server responds. */
  #buffered: BufferedMessage[] | undefined = [];
  #bufferedBytes = 0;
  #isHalfClosed = false;
  #isPaused = false;
  #end: CallEnd | undefined;
  #isOver = false;

  /** `bytesMax` is the maximum size of a received message, or -1 for no limit. */
  constructor(owner: CallOwner, start: CallStart, listener: CallListener, bytesMax: number) {
    this.#bytesMax = bytesMax < 0 ? Number.POSITIVE_INFINITY : bytesMax;
    this.#owner = owner;
    this.#start = start;
    this.#listener = listener;
    const { timeoutMs } = start;
    this.#deadlineMs =
      timeoutMs === undefined
        ? Number.POSITIVE_INFINITY
        : realTime.nowMs() + Math.min(timeoutMs, timeoutMsMax);
    if (timeoutMs !== undefined) {
      const waitMs = Math.max(0, Math.min(timeoutMs, timeoutMsMax));
      this.#timer = startTimer(waitMs, () => this.expired());
    }
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Opens a stream on `connection` and sends the buffered messages. */
  begin(connection: ClientConnection): void {
    const stream = connection.open(this.#headers(), this);
    const listener = {
      message: (message: Buffer) => this.#listener.received(message),
      ended: () =>
        this.#report(this.#end ?? localStatus("UNKNOWN", "the call ended without a status")),
      failed: (kind: BadMessage, details: string) => {
        // An error status explains a truncated last message, so report that status instead.
        const hasFailed = this.#end !== undefined && this.#end.code !== CALL_STATUS.OK;
        const status = kind === "tooLarge" ? "RESOURCE_EXHAUSTED" : "INTERNAL";
        this.#report(
          kind === "incomplete" && hasFailed ? this.#end! : localStatus(status, details),
        );
      },
    };
    this.#reader = new MessageReader(listener, this.#bytesMax, "", stream);
    if (this.#isPaused) this.#reader.setPaused(true);
    this.#stream = stream;
    for (const entry of this.#buffered ?? []) this.#write(stream, entry);
    if (this.#isHalfClosed && !this.#buffered?.at(-1)?.isLast) stream.end();
  }

  /** `isLast` half-closes the call. */
  send(message: Uint8Array, taken?: () => void, isLast = false, mayCompress = false): void {
    if (this.#isOver || this.#isHalfClosed) return;
    this.#isHalfClosed = isLast;
    const entry: BufferedMessage = { message, isLast, mayCompress, taken };
    this.#bufferedBytes += message.length;
    // Always buffer while there is no stream yet.
    if (this.#bufferedBytes > keptBytesMax && this.#stream !== undefined)
      this.#buffered = undefined;
    this.#buffered?.push(entry);
    const stream = this.#stream;
    if (stream === undefined) return;
    if (this.#start.isGathered === true) stream.writer.flushAfter(() => this.#write(stream, entry));
    else this.#write(stream, entry);
  }

  endInput(): void {
    if (this.#isOver || this.#isHalfClosed) return;
    this.#isHalfClosed = true;
    this.#stream?.end();
  }

  /** Cancels the call. The listener is notified asynchronously to avoid reentrancy. */
  cancel(): void {
    if (this.#isOver) return;
    const end = localStatus("CANCELLED", "the call was canceled");
    this.#release(H2_CODE.cancel);
    this.#reader?.stop();
    realTime.queueMicrotask(() => this.#listener.ended(end));
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#reader?.setPaused(isPaused);
  }

  /** Fails a call that could not get a connection. */
  fail(end: CallEnd): void {
    if (!this.#isOver) this.#finish(end);
  }

  answered(headers: HeaderList, isLast: boolean): void {
    const isInformation = /^1\d\d$/.test(headers.first(":status"));
    if (isInformation) return;
    this.#buffered = undefined;
    if (!isLast && headers.first(":status") === "200") {
      const encoding = headers.first("grpc-encoding");
      if (encoding !== "") this.#reader?.unpack(encoding);
      const offer = this.#start.offersCompression ? headers.first(COMPRESSION_HEADER) : "";
      if (offer !== "" && this.#stream) this.#compressor = new Compressor(this.#stream, offer);
      this.#start.greeted?.(headers);
      return;
    }
    // These are either trailers or the start of a non-gRPC response, whose body we cancel.
    this.#finish(endOfHeaders(headers), isLast ? undefined : H2_CODE.cancel);
  }

  received(part: Buffer, isLast: boolean): void {
    this.#reader?.push(part, isLast);
  }

  expired(): void {
    if (this.#isOver) return;
    this.#finish(localStatus("DEADLINE_EXCEEDED", "Deadline exceeded"), H2_CODE.cancel);
  }

  broken(how: BrokenStream): void {
    this.#stream = undefined;
    if (this.#isOver) return;
    if (how.isUntouched && this.#buffered !== undefined) this.#owner.again(this);
    else this.#finish(statusOfReset(how));
  }

  #headers(): HeaderFields {
    const { path, headers = {} } = this.#start;
    const { scheme, authority } = this.#owner;
    const fields: [string, string][] = [
      [":method", "POST"],
      [":scheme", scheme],
      [":authority", authority],
      [":path", path],
      ["te", "trailers"],
      ["content-type", "application/grpc"],
    ];
    if (this.#deadlineMs < Number.POSITIVE_INFINITY) {
      fields.push(["grpc-timeout", timeoutText(this.#deadlineMs - realTime.nowMs())]);
    }
    if (this.#start.offersCompression) {
      const bytesMax = Math.min(this.#bytesMax, 2 ** 31);
      fields.push(["grpc-encoding", "gzip"], [COMPRESSION_HEADER, String(bytesMax)]);
    }
    for (const name in headers) fields.push([name, headers[name] as string]);
    return fields;
  }

  #write(stream: Http2Stream, entry: BufferedMessage): void {
    const { message, isLast, mayCompress, taken } = entry;
    // Call `taken` only once, even if the call is retried.
    entry.taken = undefined;
    if (this.#compressor === undefined || isLast) stream.send([message], taken, isLast);
    else this.#compressor.send(message, taken, mayCompress);
  }

  /** Ends the call. The listener first receives the messages that have arrived. */
  #finish(end: CallEnd, code?: (typeof H2_CODE)["cancel"]): void {
    this.#release(code);
    this.#end = end;
    if (this.#reader === undefined) this.#listener.ended(end);
    else this.#reader.close();
  }

  #report(end: CallEnd): void {
    if (!this.#isOver) this.#release(H2_CODE.cancel);
    this.#listener.ended(end);
  }

  #release(code: (typeof H2_CODE)["cancel"] | undefined): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#buffered = undefined;
    const stream = this.#stream;
    this.#stream = undefined;
    if (stream !== undefined) {
      stream.listener = undefined;
      if (code === undefined) stream.leave();
      else stream.reset(code);
    }
    this.#owner.forget(this);
  }
}

/** Formats `grpc-timeout`, which allows at most eight digits. */
function timeoutText(ms: number): string {
  const whole = Math.max(1, Math.ceil(ms));
  return whole < 100_000_000 ? `${whole}m` : `${Math.ceil(whole / 1_000)}S`;
}
