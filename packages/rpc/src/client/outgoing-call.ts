import { type Timer, timerMsMax } from "@d-engine/core";
import { CALL_STATUS } from "../call-status.js";
import type { CallEnd, CallListener, CallStart } from "../call-types.js";
import { H2_CODE } from "../http2/frame-types.js";
import type { HeaderFields } from "../http2/header-encoder.js";
import type { HeaderList } from "../http2/header-list.js";
import type { BrokenStream, Http2Stream, StreamListener } from "../http2/http2-stream.js";
import { type BadMessage, MessageReader } from "../http2/message-reader.js";
import { startTimer } from "../http2/timers.js";
import { endedHere, endOfBroken, endOfHeaders } from "./call-result.js";
import type { ClientConnection } from "./client-connection.js";

/** What calls need of the way to a node. */
export interface CallWay {
  readonly authority: string;
  readonly scheme: "http" | "https";
  /** The node has taken nothing of the call: it is to begin again on another connection. */
  again(call: OutgoingCall): void;
  /** The call is over, or does not have to begin any more. */
  forget(call: OutgoingCall): void;
}

interface Said {
  readonly message: Uint8Array;
  readonly isLast: boolean;
  taken: (() => void) | undefined;
}

/** The longest time that both ends can count. */
const timeoutMsMax = Math.floor(timerMsMax / 1_000) * 1_000;
/** What a call has said is kept until it is known to be taken up; with more than this it cannot begin again. */
const keptBytesMax = 4 * 1024 * 1024;

/** One call of gRPC, from the moment it is made; it may have to wait for a connection. */
export class OutgoingCall implements StreamListener {
  readonly #way: CallWay;
  readonly #start: CallStart;
  readonly #listener: CallListener;
  readonly #bytesMax: number;
  readonly #deadlineMs: number;
  #timer: Timer | undefined;
  #stream: Http2Stream | undefined;
  #reader: MessageReader | undefined;
  /** What was said, while the node might not have heard any of it. */
  #said: Said[] | undefined = [];
  #saidBytes = 0;
  #hasSaidAll = false;
  #isPaused = false;
  #end: CallEnd | undefined;
  #isOver = false;

  /** `bytesMax`: of the largest message that is received; -1: any. */
  constructor(way: CallWay, start: CallStart, listener: CallListener, bytesMax: number) {
    this.#bytesMax = bytesMax < 0 ? Number.POSITIVE_INFINITY : bytesMax;
    this.#way = way;
    this.#start = start;
    this.#listener = listener;
    const { timeoutMs } = start;
    this.#deadlineMs =
      timeoutMs === undefined
        ? Number.POSITIVE_INFINITY
        : performance.now() + Math.min(timeoutMs, timeoutMsMax);
    if (timeoutMs !== undefined) {
      const waitMs = Math.max(0, Math.min(timeoutMs, timeoutMsMax));
      this.#timer = startTimer(waitMs, () => this.expired());
    }
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Says on a connection what was said so far. */
  begin(connection: ClientConnection): void {
    const stream = connection.open(this.#headers(), this);
    const listener = {
      message: (message: Buffer) => this.#listener.received(message),
      ended: () =>
        this.#report(this.#end ?? endedHere("UNKNOWN", "the call ended without a status")),
      failed: (kind: BadMessage, details: string) => {
        // A failure explains why the last message was cut short.
        const hasFailed = this.#end !== undefined && this.#end.code !== CALL_STATUS.OK;
        const status = kind === "tooLarge" ? "RESOURCE_EXHAUSTED" : "INTERNAL";
        this.#report(kind === "incomplete" && hasFailed ? this.#end! : endedHere(status, details));
      },
    };
    this.#reader = new MessageReader(listener, this.#bytesMax, "", stream);
    if (this.#isPaused) this.#reader.setPaused(true);
    this.#stream = stream;
    for (const said of this.#said ?? []) this.#write(stream, said);
    if (this.#hasSaidAll && !this.#said?.at(-1)?.isLast) stream.end();
  }

  /** `isLast`: nothing more is said. */
  send(message: Uint8Array, taken?: () => void, isLast = false): void {
    if (this.#isOver || this.#hasSaidAll) return;
    this.#hasSaidAll = isLast;
    const said: Said = { message, isLast, taken };
    this.#saidBytes += message.length;
    // Before there is a connection, it has to be kept in any case.
    if (this.#saidBytes > keptBytesMax && this.#stream !== undefined) this.#said = undefined;
    this.#said?.push(said);
    const stream = this.#stream;
    if (stream === undefined) return;
    if (this.#start.isGathered === true) stream.writer.flushAfter(() => this.#write(stream, said));
    else this.#write(stream, said);
  }

  endInput(): void {
    if (this.#isOver || this.#hasSaidAll) return;
    this.#hasSaidAll = true;
    this.#stream?.end();
  }

  /** Later, as whoever cancels may not expect to be told at once. */
  cancel(): void {
    if (this.#isOver) return;
    const end = endedHere("CANCELLED", "the call was canceled");
    this.#letGo(H2_CODE.cancel);
    this.#reader?.stop();
    queueMicrotask(() => this.#listener.ended(end));
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#reader?.setPaused(isPaused);
  }

  /** There is no connection, and will be none. */
  fail(end: CallEnd): void {
    if (!this.#isOver) this.#finish(end);
  }

  answered(headers: HeaderList, isLast: boolean): void {
    const isInformation = /^1\d\d$/.test(headers.first(":status"));
    if (isInformation) return;
    this.#said = undefined;
    if (!isLast && headers.first(":status") === "200") {
      const encoding = headers.first("grpc-encoding");
      if (encoding !== "") this.#reader?.unpack(encoding);
      this.#start.greeted?.(headers);
      return;
    }
    // Unless these are the last, the response is not gRPC, and a page of HTML may follow.
    this.#finish(endOfHeaders(headers), isLast ? undefined : H2_CODE.cancel);
  }

  received(part: Buffer, isLast: boolean): void {
    this.#reader?.push(part, isLast);
  }

  expired(): void {
    if (this.#isOver) return;
    this.#finish(endedHere("DEADLINE_EXCEEDED", "Deadline exceeded"), H2_CODE.cancel);
  }

  broken(how: BrokenStream): void {
    this.#stream = undefined;
    if (this.#isOver) return;
    if (how.isUntouched && this.#said !== undefined) this.#way.again(this);
    else this.#finish(endOfBroken(how));
  }

  #headers(): HeaderFields {
    const { path, headers = {} } = this.#start;
    const { scheme, authority } = this.#way;
    const fields: [string, string][] = [
      [":method", "POST"],
      [":scheme", scheme],
      [":authority", authority],
      [":path", path],
      ["te", "trailers"],
      ["content-type", "application/grpc"],
    ];
    if (this.#deadlineMs < Number.POSITIVE_INFINITY) {
      fields.push(["grpc-timeout", timeoutText(this.#deadlineMs - performance.now())]);
    }
    for (const name in headers) fields.push([name, headers[name] as string]);
    return fields;
  }

  #write(stream: Http2Stream, said: Said): void {
    const { message, isLast, taken } = said;
    // Told once, also if the call has to begin again.
    said.taken = undefined;
    stream.send([message], taken, isLast);
  }

  /** Ends the call. The listener first receives the messages that have arrived. */
  #finish(end: CallEnd, code?: (typeof H2_CODE)["cancel"]): void {
    this.#letGo(code);
    this.#end = end;
    if (this.#reader === undefined) this.#listener.ended(end);
    else this.#reader.close();
  }

  #report(end: CallEnd): void {
    if (!this.#isOver) this.#letGo(H2_CODE.cancel);
    this.#listener.ended(end);
  }

  #letGo(code: (typeof H2_CODE)["cancel"] | undefined): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#said = undefined;
    const stream = this.#stream;
    this.#stream = undefined;
    if (stream !== undefined) {
      stream.listener = undefined;
      if (code === undefined) stream.leave();
      else stream.reset(code);
    }
    this.#way.forget(this);
  }
}

/** In eight digits at most. */
function timeoutText(ms: number): string {
  const whole = Math.max(1, Math.ceil(ms));
  return whole < 100_000_000 ? `${whole}m` : `${Math.ceil(whole / 1_000)}S`;
}
