import type { CallOptions, ClientSession, RemoteClient } from "@d-engine/client";
import type { KvWriteOutcome } from "@d-engine/client/internal";
import { abortable, checkTimeout, EngineError, isEngineError, type Timer } from "@d-engine/core";
import { BackpressureQueue, QUEUE_LIMITS } from "@d-engine/node";
import { nodeClock } from "@d-engine/storage";
import { ProcessRef } from "../process-ref.js";

/** An idle write session closes after this long, because keeping it alive costs extra writes. */
const sessionIdleMs = 1_000;
/** Calls in flight to the host. The limit for writes fits in a session's window. */
const inFlightMax = { writes: 1_000, reads: 5_000 };

/**
 * A process's connection to the host, shared by all of its clients. As in the host itself, calls
 * beyond its capacity wait in order until their deadlines.
 */
export class HostConnection {
  readonly client: RemoteClient;
  readonly timeoutMs: number;
  readonly #writes: CallQueue;
  readonly #reads: CallQueue;
  #session: Promise<ClientSession> | undefined;
  #openSession: ClientSession | undefined;
  #sessionWrites = 0;
  #idle: Timer | undefined;
  #pausedMs = 0;
  #closed: Promise<void> | undefined;

  /** Takes ownership of `client`. `timeoutMs` is its default timeout. */
  constructor(client: RemoteClient, timeoutMs = 5_000) {
    this.client = client;
    this.timeoutMs = timeoutMs;
    this.#writes = new CallQueue(inFlightMax.writes, timeoutMs);
    this.#reads = new CallQueue(inFlightMax.reads, timeoutMs);
  }

  /** Reports time that a new host has spent loading the store. Default timeouts do not count it. */
  paused(durationMs: number): void {
    this.#pausedMs += durationMs;
  }

  read<T, Options extends CallOptions>(
    call: (options: Options | undefined) => Promise<T>,
    options: Options | undefined,
  ): Promise<T> {
    return this.#reads.run((rest) => this.#acrossTakeover(() => call(rest), options), 0, options);
  }

  /** Sends a write once. Its outcome may be unknown if the host exits. */
  write(command: Uint8Array, options: CallOptions | undefined): Promise<KvWriteOutcome> {
    const send = (rest: CallOptions | undefined) =>
      this.#acrossTakeover(() => this.client.carry(command, rest), options);
    return this.#writes.run(send, command.length, options);
  }

  /** Sends a write in a session, so that it is applied exactly once even if the host changes. */
  writeOnce(command: Uint8Array, options: CallOptions | undefined): Promise<KvWriteOutcome> {
    return this.#writes.run((rest) => this.#inSession(command, rest), command.length, options);
  }

  /** Waits for calls in flight and closes the connection. Never rejects. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.#idle?.cancel();
    const session = await this.#session?.catch(() => undefined);
    await session?.close();
    await this.client.close();
  }

  /** Repeats a call that had no effect and timed out while a new host was loading the store. */
  #acrossTakeover<T>(call: () => Promise<T>, options: CallOptions | undefined): Promise<T> {
    const pausedMs = this.#pausedMs;
    return call().catch((error: unknown) => {
      const isRefused = isEngineError(error) && error.outcome === "rejected";
      const mayWait = options?.timeoutMs === undefined && this.#pausedMs > pausedMs;
      if (!isRefused || !mayWait || !isUnreachable(error)) throw error;
      return this.#acrossTakeover(call, options);
    });
  }

  async #inSession(command: Uint8Array, options: CallOptions | undefined): Promise<KvWriteOutcome> {
    this.#sessionWrites += 1;
    this.#idle?.cancel();
    this.#idle = undefined;
    try {
      if (this.#openSession?.expired.aborted) this.#forgetSession();
      const session = this.#openSession ?? (await this.#awaitSession(options));
      if (options?.timeoutMs !== undefined) return await session.write(command, asIs, options);
      const pausedMs = this.#pausedMs;
      const extraMs = (): number => this.#pausedMs - pausedMs;
      return await session.write(command, asIs, { ...options, extraMs });
    } finally {
      this.#sessionWrites -= 1;
      if (this.#sessionWrites === 0 && this.#closed === undefined) this.#endSessionLater();
    }
  }

  async #awaitSession({ signal, timeoutMs }: CallOptions = {}): Promise<ClientSession> {
    this.#session ??= this.#newSession();
    const opened = abortable(this.#session, signal);
    if (timeoutMs === undefined) return await opened;
    let timer: Timer | undefined;
    const late = new Promise<never>((_, reject) => {
      const fail = (): void => reject(notSent(`the host did not respond within ${timeoutMs} ms`));
      timer = nodeClock.setTimer(checkTimeout(timeoutMs), fail);
    });
    return await Promise.race([opened, late]).finally(() => timer?.cancel());
  }

  #newSession(): Promise<ClientSession> {
    // An unused session expires on its own, so a grant whose outcome is unknown does no harm.
    const open = (): Promise<ClientSession> =>
      this.client.openSession().catch((error: unknown) => {
        const isUnknown = isEngineError(error) && error.outcome === "unknown";
        throw isUnknown ? notSent("the host did not respond in time", error) : error;
      });
    const opening = this.#acrossTakeover(open, undefined);
    opening.then(
      (session) => {
        if (this.#session === opening) this.#openSession = session;
      },
      () => {
        if (this.#session === opening) this.#forgetSession();
      },
    );
    return opening;
  }

  #forgetSession(): void {
    this.#session = undefined;
    this.#openSession = undefined;
  }

  #endSessionLater(): void {
    this.#idle = nodeClock.setTimer(sessionIdleMs, () => {
      const idle = this.#session;
      this.#forgetSession();
      // If closing fails, the session simply expires.
      void idle?.then((session) => session.close()).catch(() => undefined);
    });
  }
}

/** Limits the calls in flight, and queues the others like the client of an embedded engine. */
class CallQueue {
  readonly #queue: BackpressureQueue;
  readonly #max: number;
  #inFlight = 0;
  #rejected = 0;

  constructor(max: number, timeoutMs: number) {
    this.#max = max;
    this.#queue = new BackpressureQueue({
      clock: nodeClock,
      keepAlive: new ProcessRef(),
      rejectedCount: () => this.#rejected,
      appendFailureCount: () => 0,
      isOverloaded: () => false,
      timeoutMs,
      retryAfterMs,
      ...QUEUE_LIMITS,
    });
  }

  run<T, Options extends CallOptions>(
    call: (options: Options | undefined) => Promise<T>,
    bytes: number,
    options: Options | undefined,
  ): Promise<T> {
    const attempt = (rest: Options | undefined): Promise<T> => {
      // The queue passes on the time that is left. A default timeout starts over instead.
      if (this.#inFlight < this.#max)
        return this.#counted(call(options?.timeoutMs === undefined ? options : rest));
      this.#rejected += 1;
      const message = `${this.#max} calls are in flight to the host, and too many more are queued`;
      return Promise.reject(new EngineError("RATE_LIMITED", message, { retryAfterMs }));
    };
    return this.#queue.run(attempt, bytes, options);
  }

  #counted<T>(answer: Promise<T>): Promise<T> {
    this.#inFlight += 1;
    answer.then(this.#onSettled, this.#onSettled);
    return answer;
  }

  readonly #onSettled = (): void => {
    this.#inFlight -= 1;
  };
}

const retryAfterMs = 100;

function isUnreachable({ code }: EngineError): boolean {
  return code === "CLUSTER_UNAVAILABLE" || code === "CONNECTION_TIMEOUT";
}

function notSent(why: string, cause?: unknown): EngineError {
  return new EngineError("CLUSTER_UNAVAILABLE", `${why}; the write was not sent`, { cause });
}

function asIs(outcome: KvWriteOutcome): KvWriteOutcome {
  return outcome;
}
