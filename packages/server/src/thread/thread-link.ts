import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Bytes, Consistency } from "@d-engine/client";
import type { ChangeSource } from "@d-engine/client/internal";
import { Slab } from "@d-engine/codec";
import { assertNever, EngineError, isEngineError } from "@d-engine/core";
import { ReadYielder } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";
import { ELSEWHERE, LocalCopy } from "./local-copy.js";
import { receivedError, sendable, sendableCommand } from "./sendable.js";
import type {
  CallerMessage,
  CopyMessage,
  EngineMessage,
  ThreadCallBounds,
  ThreadRequest,
  ThreadResults,
  ThreadStatus,
  ThreadWelcome,
} from "./thread-messages.js";
import { TurnOutbox } from "./turn-outbox.js";

/** Calls that may be under way, and the bytes of their writes: what may wait for a busy engine. */
const callsMax = 100_000;
const callBytesMax = 64 * 1024 * 1024;
const retryAfterMs = 100;
/** Far less than what the engine lets wait for this thread. */
const takenBytesTold = 512 * 1024;

export interface ThreadCallOptions extends ThreadCallBounds {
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
 * The way from this thread to an engine in another, for all clients here. Every call ends exactly
 * once: by its answer, its signal or the end of the engine.
 */
export class ThreadLink {
  readonly #port: MessagePort;
  readonly #outbox: TurnOutbox<CallerMessage>;
  readonly #calls = new Map<number, PendingCall>();
  /** Called with the revisions that watches have come to, by their numbers. */
  readonly #watches = new Map<number, (revision: number) => void>();
  readonly #statusListeners = new Set<() => void>();
  #status: ThreadStatus;
  readonly #copy: LocalCopy | undefined;
  readonly #values = new Slab();
  readonly #pace = new ReadYielder(nodeClock);
  /** Taken into the copy, and not told yet. */
  #takenBytes = 0;
  #lastId = 0;
  #bytes = 0;
  #ended: { readonly cause: Error | undefined } | undefined;

  /** `welcome` as it was when the engine began to serve `port`. */
  constructor(port: MessagePort, { status, localReads }: ThreadWelcome) {
    this.#port = port;
    this.#status = status;
    this.#copy = localReads && new LocalCopy(localReads);
    this.#outbox = new TurnOutbox(port);
    port.on("message", (messages: readonly EngineMessage[]) => this.#receive(messages));
    // What keeps the process is a call under way, as with an engine in this thread.
    port.unref();
  }

  /**
   * A read that the copy of the applied keys can answer at this moment, if it can. Throws
   * `INVALID_REQUEST` for what is no key.
   */
  readLocally(
    key: Bytes,
    consistency: Consistency | undefined,
  ): Promise<Uint8Array | undefined> | undefined {
    const value = this.#copy === undefined ? ELSEWHERE : this.#copy.read(key, consistency);
    if (value === ELSEWHERE) return undefined;
    return this.#pace.answer(value && this.#values.copy(value));
  }

  /** Rejects with what the engine rejects with, and with `signal.reason`. */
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
      this.#calls.set(id, { isWrite, bytes, signal, onAbort, resolve, reject });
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

  /** A number for a watch that is about to begin; `onProgress` is told how far it has come. */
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

  /** What the node knows of its surroundings, as far as it was heard here. */
  statusSource<Value>(read: (status: ThreadStatus) => Value): ChangeSource<Value> {
    const link = this;
    return {
      get current() {
        return read(link.#status);
      },
      get ended() {
        return link.#ended !== undefined;
      },
      subscribe(listener) {
        link.#statusListeners.add(listener);
        return () => link.#statusListeners.delete(listener);
      },
    };
  }

  /** Closes the engine, which then says so by its end. */
  close(): void {
    if (this.#ended === undefined) this.#outbox.add({ kind: "close" });
  }

  /**
   * The engine has ended, with `cause` when it was not closed. Its last answers are taken first; of
   * a write without one nobody knows what became of it.
   */
  end(cause: Error | undefined): void {
    if (this.#ended !== undefined) return;
    for (;;) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) break;
      this.#receive(received.message as readonly EngineMessage[]);
    }
    this.#ended = { cause };
    this.#copy?.end();
    this.#port.close();
    for (const [id, { isWrite }] of [...this.#calls]) {
      this.#take(id)?.reject(isWrite ? this.#unknown() : this.#notServing());
    }
    this.#tellStatus();
  }

  #receive(messages: readonly EngineMessage[]): void {
    for (const message of messages) {
      switch (message.kind) {
        case "copy":
          this.#takeIn(message);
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
          this.#tellStatus();
          break;
        default:
          assertNever(message);
      }
    }
  }

  #takeIn(message: CopyMessage): void {
    this.#copy?.take(message);
    this.#takenBytes += message.bytes;
    if (this.#takenBytes < takenBytesTold || this.#ended !== undefined) return;
    this.#outbox.add({ kind: "taken", bytes: this.#takenBytes });
    this.#takenBytes = 0;
  }

  /** The call, which has ended by this; `undefined` for one that was aborted before. */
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

  #tellStatus(): void {
    for (const listener of [...this.#statusListeners]) listener();
  }

  #tooMany(): EngineError {
    const { size } = this.#calls;
    const what = `${size} calls with ${this.#bytes} bytes of writes wait for the engine's thread`;
    const bound = `the bounds are ${callsMax} and ${callBytesMax}`;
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
