import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import { assertNever } from "../../../base/invariant.ts";
import type { ChangeSource } from "../../../client/api/changes.ts";
import type { Bytes, Consistency } from "../../../client/api/client-types.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { ReadYielder } from "../../node/driver/reads/read-yielder.ts";
import { effectOf } from "../control/control-calls.ts";
import { receivedError, sendable, sendableCommand } from "../control/sendable.ts";
import { statusPart } from "../control/status-part.ts";
import { BatchingOutbox } from "./batching-outbox.ts";
import { ELSEWHERE, ReadCache } from "./read-cache.ts";
import type {
  CacheMessage,
  CallerMessage,
  EngineMessage,
  ThreadRequest,
  ThreadRequestOptions,
  ThreadResults,
  ThreadStatus,
  ThreadWelcome,
} from "./thread-messages.ts";

/** Limits on the calls and write bytes that may wait for a busy engine. */
const callsMax = 100_000;
const callBytesMax = 64 * 1024 * 1024;
const retryAfterMs = 100;
/** Acknowledge updates after this many bytes, well below the limit on unacknowledged bytes. */
const ackEveryBytes = 512 * 1024;

export interface ThreadCallOptions extends ThreadRequestOptions {
  readonly signal?: AbortSignal | undefined;
}

interface PendingCall {
  readonly isWrite: boolean;
  readonly bytes: number;
  readonly signal: AbortSignal | undefined;
  readonly onAbort: (() => void) | undefined;
  readonly resolve: (result: never) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * The link to an engine in another thread, shared by all clients in this thread. Every call settles
 * exactly once: with its response, its abort signal or the engine's shutdown.
 */
export class ThreadLink {
  readonly #port: MessagePort;
  readonly #outbox: BatchingOutbox<CallerMessage>;
  readonly #calls = new Map<number, PendingCall>();
  /** Progress callbacks by watch id. Each receives the revision that its watch has reached. */
  readonly #watches = new Map<number, (revision: number) => void>();
  readonly #statusListeners = new Set<() => void>();
  #status: ThreadStatus;
  readonly #cache: ReadCache | undefined;
  readonly #values = new Slab();
  readonly #yielder = new ReadYielder(nodeClock);
  /** Bytes applied to the cache but not yet acknowledged to the engine. */
  #takenBytes = 0;
  #lastId = 0;
  /** The last call that the node received before it stopped. */
  #lastServedId = Number.POSITIVE_INFINITY;
  #bytes = 0;
  #ended: { readonly cause: Error | undefined } | undefined;

  /** `welcome` is the engine's state at the time it began to serve `port`. */
  constructor(port: MessagePort, { status, localReads }: ThreadWelcome) {
    this.#port = port;
    this.#status = status;
    this.#cache = localReads && new ReadCache(localReads);
    this.#outbox = new BatchingOutbox(port);
    port.on("message", (messages: readonly EngineMessage[]) => this.#receive(messages));
    // Only pending calls keep the process alive, as with a same-thread engine.
    port.unref();
  }

  /**
   * Serves a read from the cache, or returns `undefined` if it cannot. Throws
   * `INVALID_REQUEST` for an invalid key.
   */
  readLocally(
    key: Bytes,
    consistency: Consistency | undefined,
  ): Promise<Uint8Array | undefined> | undefined {
    const value = this.#cache === undefined ? ELSEWHERE : this.#cache.read(key, consistency);
    if (value === ELSEWHERE) return undefined;
    return this.#yielder.answer(value && this.#values.copy(value));
  }

  /** Sends a request to the engine. Rejects with the engine's error or with `signal.reason`. */
  call<Request extends ThreadRequest>(
    request: Request,
    { signal, ...bounds }: ThreadCallOptions = {},
  ): Promise<ThreadResults[Request["kind"]]> {
    if (this.#ended !== undefined) return Promise.reject(this.#notServing());
    if (signal?.aborted) return Promise.reject(signal.reason);
    const bytes = request.kind === "write" ? request.command.length : 0;
    if (this.#calls.size >= callsMax || this.#bytes + bytes > callBytesMax) {
      return Promise.reject(this.#tooMany());
    }
    this.#lastId += 1;
    const id = this.#lastId;
    return new Promise((resolve, reject) => {
      const onAbort = signal === undefined ? undefined : () => this.#abort(id);
      if (onAbort !== undefined) signal?.addEventListener("abort", onAbort, { once: true });
      const isWrite = request.kind === "write";
      if (this.#calls.size === 0) this.#port.ref();
      const changes =
        isWrite || (request.kind === "control" && effectOf(request.method) === "write");
      this.#calls.set(id, { isWrite: changes, bytes, signal, onAbort, resolve, reject });
      this.#bytes += bytes;
      const cancelable = signal !== undefined;
      this.#outbox.add({
        kind: "call",
        id,
        request: isWrite
          ? { kind: "write", command: sendableCommand(request.command) }
          : sendable(request),
        bounds: sendable(bounds),
        cancelable,
      });
    });
  }

  /** Allocates an id for a new watch. `onProgress` receives the revisions that it reaches. */
  addWatch(onProgress: (revision: number) => void): number {
    this.#lastId += 1;
    this.#watches.set(this.#lastId, onProgress);
    return this.#lastId;
  }

  removeWatch(watch: number): void {
    if (this.#watches.delete(watch) && this.#ended === undefined) {
      this.#outbox.add({ kind: "unwatch", watch });
    }
  }

  /** Exposes part of the node's last reported status as a subscribable source. */
  statusSource<Value>(read: (status: ThreadStatus) => Value): ChangeSource<Value> {
    const link = this;
    const status: ChangeSource<ThreadStatus> = {
      get current() {
        return link.#status;
      },
      get ended() {
        return link.#ended !== undefined;
      },
      subscribe(listener) {
        link.#statusListeners.add(listener);
        return () => link.#statusListeners.delete(listener);
      },
    };
    return statusPart(status, read);
  }

  /** Asks the engine to close. `end` is called once it has closed. */
  close(): void {
    if (this.#ended === undefined) this.#outbox.add({ kind: "close" });
  }

  /**
   * Handles the engine's exit; `cause` is set if it failed. Processes any final responses first.
   * A write that is still pending then fails with `OUTCOME_UNKNOWN` if the node may have received it.
   */
  end(cause: Error | undefined): void {
    if (this.#ended !== undefined) return;
    for (;;) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) break;
      this.#receive(received.message as readonly EngineMessage[]);
    }
    this.#ended = { cause };
    this.#cache?.end();
    this.#port.close();
    for (const [id, { isWrite }] of [...this.#calls]) {
      const mayHaveEffect = isWrite && id <= this.#lastServedId;
      this.#take(id)?.reject(mayHaveEffect ? this.#unknown() : this.#notServing());
    }
    this.#notifyStatus();
  }

  #receive(messages: readonly EngineMessage[]): void {
    for (const message of messages) {
      switch (message.kind) {
        case "cache":
          this.#updateCache(message);
          break;
        case "answer":
          this.#take(message.id)?.resolve(message.result as never);
          break;
        case "failure":
          this.#take(message.id)?.reject(receivedError(message.error));
          break;
        case "progress":
          this.#watches.get(message.watch)?.(message.revision);
          if (this.#ended === undefined) this.#outbox.add({ kind: "taken", bytes: 0 });
          break;
        case "status":
          this.#status = message.status;
          this.#notifyStatus();
          break;
        case "stopped":
          this.#lastServedId = message.lastId;
          break;
        default:
          assertNever(message);
      }
    }
  }

  #updateCache(message: CacheMessage): void {
    this.#cache?.take(message);
    this.#takenBytes += message.bytes;
    if (this.#takenBytes < ackEveryBytes || this.#ended !== undefined) return;
    this.#outbox.add({ kind: "taken", bytes: this.#takenBytes });
    this.#takenBytes = 0;
  }

  /** Removes and returns a pending call, or `undefined` if it was already aborted. */
  #take(id: number): PendingCall | undefined {
    const call = this.#calls.get(id);
    if (call === undefined) return undefined;
    this.#calls.delete(id);
    this.#bytes -= call.bytes;
    if (call.onAbort !== undefined) call.signal?.removeEventListener("abort", call.onAbort);
    if (this.#calls.size === 0) this.#port.unref();
    return call;
  }

  #abort(id: number): void {
    const call = this.#take(id);
    if (call === undefined) return;
    this.#outbox.add({ kind: "cancel", id });
    call.reject(call.signal?.reason);
  }

  #notifyStatus(): void {
    for (const listener of [...this.#statusListeners]) listener();
  }

  #tooMany(): EngineError {
    const { size } = this.#calls;
    const what = `${size} calls with ${this.#bytes} bytes of writes are waiting for the engine's thread`;
    const bound = `the limits are ${callsMax} calls and ${callBytesMax} bytes`;
    const message = `${what}; ${bound}; retry in ${retryAfterMs} ms`;
    return new EngineError("RATE_LIMITED", message, { retryAfterMs });
  }

  #unknown(): EngineError {
    const why = this.#ended?.cause?.message ?? "it was closed";
    const message = `the engine's thread ended before the write was acknowledged: ${why}`;
    return new EngineError("OUTCOME_UNKNOWN", message, this.#ended ?? {});
  }

  #notServing(): EngineError {
    const cause = this.#ended?.cause;
    if (cause === undefined) return new EngineError("CLOSED", "the engine is closed");
    if (isEngineError(cause, "DATA_DIR_LOST")) return cause;
    return new EngineError("CLOSED", `the engine's thread has ended: ${cause.message}`, { cause });
  }
}
