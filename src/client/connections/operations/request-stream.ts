import type { SessionOperation, SessionWindow } from "../../../wire/codec/session-message.ts";
import { encodeSessionRequest } from "../../../wire/codec/session-request-encoder.ts";
import type {
  CallEnd,
  CallListener,
  OpenCall,
  ReceivedHeaders,
} from "../../../wire/rpc/call-types.ts";
import { MESSAGE_PREFIX_BYTES } from "../../../wire/rpc/http2/message-reader.ts";
import { isProxied, type RequestLimits } from "../request-limits.ts";
import type { OperationCall } from "./operation-call.ts";

/** Starts one HTTP/2 request of an operation stream. `onHeaders` receives the response headers. */
export type OpenRequest = (
  listener: CallListener,
  onHeaders: (headers: ReceivedHeaders) => void,
) => OpenCall;

export interface RequestStreamSetup {
  readonly open: OpenRequest;
  readonly limits: RequestLimits;
  readonly onMessage: (stream: RequestStream, message: Uint8Array) => void;
  readonly onEnd: (stream: RequestStream, end: CallEnd) => void;
}

/** Bytes reserved in each request for pings and cancellations. */
const controlBytes = 16 * 1024;

/** One HTTP/2 request of an operation stream, with its in-flight calls and its limits. */
export class RequestStream {
  readonly unanswered = new Map<number, OperationCall>();
  readonly openedMs: number;
  /** The flow-control window announced by the node. It is zero until the node's hello arrives. */
  window: SessionWindow = { operationsMax: 0, operationBytesMax: 0, messageBytesMax: 0 };
  readonly #call: OpenCall;
  readonly #ageMsMax: number;
  /**
   * The request size limit, which is infinite on a direct connection. Writes cannot be in flight on
   * two streams during a rotation, so a limit would needlessly cap in-flight writes of large values
   * at 1 MiB.
   */
  #bytesMax = Number.POSITIVE_INFINITY;
  #sentBytes = 0;
  #isWritable = true;
  #isOver = false;

  constructor({ open, limits, onMessage, onEnd }: RequestStreamSetup, nowMs: number) {
    this.openedMs = nowMs;
    this.#ageMsMax = limits.ageMsMax;
    const listener: CallListener = {
      received: (message) => {
        if (!this.#isOver) onMessage(this, message);
      },
      ended: (end) => {
        if (this.#isOver) return;
        this.#isOver = true;
        this.#isWritable = false;
        onEnd(this, end);
      },
    };
    this.#call = open(listener, (headers) => {
      if (isProxied(headers)) this.#bytesMax = limits.bytesMax;
    });
  }

  /** How many bytes of operations fit in a fresh request. */
  get capacity(): number {
    return this.#bytesMax - controlBytes - MESSAGE_PREFIX_BYTES;
  }

  /** How many bytes of operations fit in the next message. */
  get freeBytes(): number {
    return this.capacity - this.#sentBytes;
  }

  /** Whether a caller still waits for a result on this stream. */
  get isAwaited(): boolean {
    for (const call of this.unanswered.values()) if (call.open) return true;
    return false;
  }

  /** True once the stream is old or nearly full, early enough to open a successor in time. */
  isDue(nowMs: number): boolean {
    return nowMs - this.openedMs >= this.#ageMsMax || this.freeBytes < this.capacity / 4;
  }

  /** The operations must fit into `freeBytes`. */
  send(operations: readonly SessionOperation[]): void {
    this.#write(encodeSessionRequest({ operations }));
  }

  ping(ping: number): void {
    this.#writeIfFits(encodeSessionRequest({ operations: [], ping }));
  }

  /** Cancellation is best effort: the node also ends each operation when it times out. */
  cancelOperations(ids: readonly number[]): void {
    const operations = ids
      .filter((id) => this.unanswered.has(id))
      .map((target) => ({ kind: "cancel", target }) as const);
    if (operations.length > 0) this.#writeIfFits(encodeSessionRequest({ operations }));
  }

  /** Half-closes the request. Idempotent. */
  end(): void {
    if (!this.#isWritable) return;
    this.#isWritable = false;
    this.#call.end();
  }

  /** Resets the request; nothing more is reported. Idempotent. */
  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#isWritable = false;
    this.#call.cancel();
  }

  #writeIfFits(message: Uint8Array): void {
    const fits = this.#sentBytes + MESSAGE_PREFIX_BYTES + message.length <= this.#bytesMax;
    if (fits && this.#isWritable) this.#write(message);
  }

  #write(message: Uint8Array): void {
    this.#sentBytes += MESSAGE_PREFIX_BYTES + message.length;
    this.#call.send(message);
  }
}
