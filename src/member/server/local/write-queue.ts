import { checkTimeout } from "../../../base/check-timeout.ts";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { AbstractKvClient } from "../../../client/api/kv/abstract-kv-client.ts";
import type { Backend } from "../../../client/api/kv/backend.ts";
import { BackendClient } from "../../../client/api/kv/backend-client.ts";
import { writeOutcome } from "../../../client/api/kv/encoding-client.ts";
import type {
  KvWriteOutcome,
  ReservedWrite,
  WriteOptions,
} from "../../../client/api/kv/kv-port.ts";
import { isStoreFull, RETRY_PAUSE_MAX_MS, retriesAfter } from "../../../client/api/retry.ts";
import type { ClientSession } from "../../../client/api/sessions/client-session.ts";
import { SESSION_DEFAULTS } from "../../../client/api/sessions/session-options.ts";
import { Alarm } from "../../../client/connections/operations/alarm.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { withSession } from "../../../wire/codec/write-marks.ts";
import { Fifo } from "../../node/driver/fifo.ts";
import type { HostSession } from "./host-session.ts";
import { type Finish, QueuedWrite, type WriteTiming } from "./queued-write.ts";
import { blocksCounted } from "./slow-calls.ts";
import { WaitingWrites } from "./waiting-writes.ts";

/** The state of a shared engine that decides where its writes go. */
export interface WriteRoute {
  /** A client of the in-process engine, while this process is the host. */
  readonly hosted: AbstractKvClient | undefined;
  /** Whether that engine is a member of a cluster, so that the response to a write can be lost. */
  readonly hostsMember?: boolean;
  /** Whether the member has had no leader for some seconds. */
  readonly lacksMajority?: boolean;
  readonly isClosed: boolean;
  readonly exactlyOnce: boolean;
}

export interface WriteQueueSetup extends WriteTiming {
  readonly clock: Clock;
  readonly engine: WriteRoute;
  /** Reaches any host, including this process. */
  readonly socket: Pick<Backend, "write">;
  readonly session: HostSession;
  /** The default timeout of a write outside the session. */
  readonly timeoutMs: number;
}

/**
 * Limits on the writes that have been sent. They fit in a session's window, and the host still reads
 * the renewals that follow them.
 */
const sentMax = { writes: 1_000, bytes: 8 * 1024 * 1024 };
/** Results up to this size cannot fill a session. */
const smallResultBytesMax = 4_000;
const retryAfterMs = 100;

/**
 * Sends the writes of a process so that they take effect in the order of the calls (rule: write-order).
 *
 * All writes in flight take the same route, which keeps their order. After a failure, the queue sends
 * nothing until it knows the outcome of each. It then rejects the unapplied writes that a later one has
 * passed, and sends the rest again. The first of them goes alone, and is retried until a host responds.
 */
export class WriteQueue {
  /** See `WriteOrder.beforeNextWrite`. */
  flushBatch: (() => void) | undefined;
  readonly #setup: WriteQueueSetup;
  readonly #waiting = new WaitingWrites();
  /** Attempts by sequence number, from the earliest one that still matters. */
  readonly #sent = new Fifo<QueuedWrite>();
  readonly #alarm: Alarm;
  readonly #slab = new Slab();
  #sentBytes = 0;
  /** The number of `#sent` that are in a session. */
  #sessionWrites = 0;
  /** Includes the direct writes, which are not in `#sent`. */
  #inFlight = 0;
  /** Where the writes in flight went, or `undefined` for the socket. */
  #target: AbstractKvClient | undefined;
  #closedHost: AbstractKvClient | undefined;
  #state: "sending" | "draining" | "recovering" = "sending";
  /** The last failure, until a write succeeds. */
  #failure: EngineError | undefined;
  #isOpening = false;
  /** Set from when a write has to wait until the queue is empty. */
  #isWatching = false;
  #lastOrder = 0;
  #lastSequence = 0;
  /** The latest write that has or may have taken effect. No earlier one may be sent any more. */
  #passedOrder = 0;
  /** The latest write that was given up in the socket. Only the socket keeps later ones behind it. */
  #strayOrder = 0;

  constructor(setup: WriteQueueSetup) {
    this.#setup = setup;
    // The timer that notices a block of this process may run after the alarm.
    this.#alarm = new Alarm(setup.clock, () => setup.clock.defer(() => this.#expire()));
  }

  /**
   * Returns the place of a write that the caller sends to `host` itself, which saves a promise. Returns 0
   * if the write must be queued. The caller reports the result to `endDirect` or `takeBack`.
   */
  beginDirect(host: AbstractKvClient): number {
    if (this.#waiting.length > 0 || this.#state !== "sending") return 0;
    if (host === this.#closedHost || this.#strayOrder > 0) return 0;
    if (this.#inFlight > 0 && host !== this.#target) return 0;
    if (this.#setup.engine.hostsMember) return 0;
    this.#target = host;
    this.#inFlight += 1;
    return ++this.#lastOrder;
  }

  endDirect(order: number, mayHaveEffect: boolean): void {
    if (mayHaveEffect && order > this.#passedOrder) this.#passedOrder = order;
    this.#inFlight -= 1;
    if (this.#waiting.length > 0 || this.#state !== "sending") this.#advance();
  }

  /** Takes a direct write that a closing host has refused. */
  takeBack<T>(
    order: number,
    command: Uint8Array,
    finish: Finish<T>,
    options: WriteOptions | undefined,
    refusal: EngineError,
  ): Promise<T> {
    let write: QueuedWrite;
    try {
      write = this.#newWrite(order, command, finish, options);
    } catch (invalid) {
      this.endDirect(order, false);
      return Promise.reject(invalid);
    }
    this.#track(write, undefined);
    this.#failed(write, refusal);
    return write.promise as Promise<T>;
  }

  /** Sends a write after all earlier ones. */
  add<T>(command: Uint8Array, finish: Finish<T>, options: WriteOptions | undefined): Promise<T> {
    try {
      options?.signal?.throwIfAborted();
      const write = this.#newWrite(++this.#lastOrder, command, finish, options);
      if (this.#waiting.length > 0 || !this.#trySend(write, write.sinceMs)) this.#enqueue(write);
      return write.promise as Promise<T>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  beforeNextWrite(flush: (() => void) | undefined): void {
    const earlier = this.flushBatch;
    if (earlier === flush) return;
    this.flushBatch = undefined;
    earlier?.();
    this.flushBatch = flush;
  }

  /** See `WriteOrder.reserve`. Throws if the queue is full. */
  reserve(): ReservedWrite {
    const write = this.#newWrite(++this.#lastOrder, undefined, writeOutcome, undefined);
    const outcome = write.promise as Promise<KvWriteOutcome>;
    // `carry` reports an error that comes before it.
    outcome.catch(() => undefined);
    this.#enqueue(write);
    return {
      carry: (command) => {
        write.command = command;
        this.#advance();
        return outcome;
      },
      cancel: () => {
        if (write.command !== undefined) return;
        write.reject(undefined);
        this.#advance();
      },
    };
  }

  #newWrite(
    order: number,
    command: Uint8Array | undefined,
    finish: Finish<unknown>,
    given: WriteOptions | undefined,
  ): QueuedWrite {
    const { clock, engine, caller, timeoutMs } = this.#setup;
    // The long timeout of a session is for a failover, which would be over by now.
    const options = engine.lacksMajority
      ? { ...given, timeoutMs: given?.timeoutMs ?? timeoutMs }
      : given;
    const write = new QueuedWrite(order, command, finish, options);
    write.needsSession = command === undefined || (engine.exactlyOnce && !options?.isRepeatable);
    const defaultMs = write.needsSession ? SESSION_DEFAULTS.ttlMs : timeoutMs;
    const ownMs = options?.timeoutMs;
    write.timeoutMs = ownMs === undefined ? defaultMs : checkTimeout(ownMs);
    write.sinceMs = clock.nowMs();
    write.blocks = caller.blocks;
    write.bytes = command?.length ?? 0;
    return write;
  }

  #enqueue(write: QueuedWrite): void {
    if (!this.#waiting.hasCapacity(write.bytes)) {
      const message = `${this.#waiting.length} writes are waiting for the host; await some first`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs });
    }
    this.#waiting.push(write);
    this.#watch(write);
  }

  /** Enforces the deadline and signal of a write that has no attempt in flight. */
  #watch(write: QueuedWrite): void {
    this.#isWatching = true;
    this.#alarm.set(write.sinceMs + write.timeoutMs);
    write.watchSignal(this.#onAborted);
  }

  readonly #onAborted = (): void => {
    this.#waiting.abandoned();
    // The same signal may be about to abort the next write too.
    this.#setup.clock.defer(() => this.#advance());
  };

  /** Returns false if the write must wait. */
  #trySend(write: QueuedWrite, nowMs: number): boolean {
    const { engine, socket, session: sessions } = this.#setup;
    const { command, options } = write;
    if (this.#state !== "sending" || command === undefined) return false;
    const { hosted } = engine;
    const host = hosted === this.#closedHost || this.#strayOrder > 0 ? undefined : hosted;
    const mayBeLost = host === undefined || engine.hostsMember === true;
    const isAlone = mayBeLost && this.#failure !== undefined;
    if (this.#inFlight > 0 && (isAlone || host !== this.#target)) return false;
    // If a write outside the session were lost, an earlier one in it could not be sent again.
    const isInSession = mayBeLost
      ? write.needsSession || this.#sessionWrites > 0
      : write.isReserved;
    const isFull = this.#sent.length >= sentMax.writes || this.#sentBytes >= sentMax.bytes;
    if (isFull && (isInSession || mayBeLost)) return false;
    const session = isInSession ? sessions.acquire() : undefined;
    if (isInSession && session === undefined) {
      if (this.#sessionWrites === 0) this.#openSession();
      return false;
    }

    const isDefaultTimeout = options?.timeoutMs === undefined;
    // A write that timed out before its neighbors in the session would be passed by them.
    if (session && isDefaultTimeout)
      write.timeoutMs = Math.max(write.timeoutMs, SESSION_DEFAULTS.ttlMs);
    // The time in the queue does not count toward a default timeout, unless no host is there.
    const isFresh = isDefaultTimeout && write.sequence === 0 && !isAlone;
    if (isFresh) write.sinceMs = nowMs;
    const deadlineMs = isFresh ? nowMs + write.timeoutMs : write.deadlineMs(nowMs, this.#setup);
    write.retriedUntilMs = this.#failure === undefined ? undefined : deadlineMs;
    write.state = "inFlight";
    this.#target = host;
    this.#inFlight += 1;
    // A host's later writes need no session, so they would pass one whose session has expired.
    if (host !== undefined && session?.mayHaveExpired) this.#state = "draining";
    const acknowledged = this.#track(write, session);
    const { sequence } = write;
    const bytes = session
      ? withSession(this.#slab, command, { id: session.id, sequence, acknowledged })
      : command;
    const bounds = {
      timeoutMs: Math.max(1, deadlineMs - nowMs),
      isDefaultTimeout,
      signal: options?.signal,
      onOrdered: session ? undefined : options?.onOrdered,
      keepsOrder: true,
      sendsOnce: mayBeLost && !isAlone,
    } as WriteOptions;
    const onOutcome = (outcome: KvWriteOutcome): void => this.#succeeded(write, outcome);
    const attempt =
      host === undefined
        ? socket.write(bytes, onOutcome, bounds)
        : writeAt(host, bytes, bounds).then(onOutcome);
    attempt.catch((error: unknown) => this.#failed(write, error));
    return true;
  }

  /** Numbers an attempt. Returns the number up to which no outcome is needed any more. */
  #track(write: QueuedWrite, session: ClientSession | undefined): number {
    write.session = session;
    write.sequence = ++this.#lastSequence;
    this.#sent.push(write);
    this.#sentBytes += (write.command as Uint8Array).length;
    if (session !== undefined) this.#sessionWrites += 1;
    return (this.#sent.length === 1 ? write : (this.#sent.peek() as QueuedWrite)).sequence - 1;
  }

  #openSession(): void {
    if (this.#isOpening) return;
    this.#isOpening = true;
    // A later write gets its own attempt, because this one may time out long before it would.
    const lastOrder = this.#lastOrder;
    const fail = (error: unknown): void => {
      for (const write of this.#waiting.all())
        if (write.needsSession && write.order <= lastOrder) write.reject(error);
    };
    void this.#setup.session
      .open()
      .catch(fail)
      .then(() => {
        this.#isOpening = false;
        this.#advance();
      });
  }

  #succeeded(write: QueuedWrite, outcome: KvWriteOutcome): void {
    this.#inFlight -= 1;
    write.state = "over";
    if (write.order > this.#passedOrder) this.#passedOrder = write.order;
    if (write.order > this.#strayOrder) this.#strayOrder = 0;
    if (this.#state === "sending") this.#failure = undefined;
    // A full session refuses writes, and a later one that acknowledges this result would pass them.
    if ((outcome.detailBytes ?? 0) > smallResultBytesMax && this.#inFlight > 0)
      this.#state = "draining";
    write.resolve(outcome);
    const isOnly = this.#sent.length === 1 && !this.#isWatching && this.#state === "sending";
    if (isOnly) this.#retire();
    else this.#advance();
  }

  #failed(write: QueuedWrite, thrown: unknown): void {
    this.#inFlight -= 1;
    const signal = write.options?.signal;
    const isAborted = signal?.aborted === true;
    const error =
      isEngineError(thrown) && thrown !== signal?.reason
        ? thrown
        : new EngineError("OUTCOME_UNKNOWN", "the write was canceled", { cause: thrown });
    const isUnknown = error.outcome === "unknown";
    write.error = write.session === undefined ? error : forCaller(error);
    write.state = !isUnknown ? "unapplied" : write.session === undefined ? "over" : "inDoubt";
    if (write.state === "over") this.#giveUp(write);
    if (error.code === "SESSION_EXPIRED") write.session?.expire(error);
    const mayRetry = isUnknown ? write.state === "inDoubt" : this.#isPassing(write, error);
    if (!mayRetry || isAborted || error !== thrown) {
      write.reject(isAborted ? signal.reason : thrown);
    } else {
      this.#failure = error;
      this.#state = "draining";
      this.#watch(write);
    }
    this.#advance();
  }

  /** Whether a later attempt may succeed. Stops using a host that has closed. */
  #isPassing({ session }: QueuedWrite, error: EngineError): boolean {
    const isDirect = this.#target !== undefined;
    if (error.code === "CLOSED" && isDirect) {
      this.#closedHost = this.#target;
      return !this.#setup.engine.isClosed;
    }
    const isFinal = isDirect && !this.#setup.engine.hostsMember;
    if (session === undefined && (isFinal || error.code === "STORAGE_IO_ERROR")) return false;
    return error.code === "SESSION_EXPIRED" || (retriesAfter(error.code) && !isStoreFull(error));
  }

  /** Notes that the outcome of a write stays unknown. */
  #giveUp({ order, options }: QueuedWrite): void {
    // A lock's request times out early and is sent again, which must not cost the program its writes.
    if (!options?.isRepeatable) this.#passedOrder = Math.max(this.#passedOrder, order);
    if (this.#target === undefined) this.#strayOrder = Math.max(this.#strayOrder, order);
  }

  #advance(): void {
    if (this.#state === "recovering") return;
    while (this.#sent.length > 0) {
      const { isSettled, state } = this.#sent.peek() as QueuedWrite;
      if (!isSettled || state === "inFlight") break;
      this.#retire();
    }
    if (this.#state === "draining" && this.#inFlight === 0) {
      this.#state = this.#sent.length === 0 ? "sending" : "recovering";
      if (this.#state === "recovering") void this.#recover();
    }
    if (this.#waiting.length > 0 && this.#state === "sending") this.#sendWaiting();
    if (!this.#isWatching || this.#waiting.length + this.#sent.length > 0) return;
    this.#isWatching = false;
    this.#alarm.clear();
  }

  #sendWaiting(): void {
    const nowMs = this.#setup.clock.nowMs();
    for (let write = this.#waiting.peek(); write !== undefined; write = this.#waiting.peek()) {
      // Leave an overdue write for `#expire` to reject.
      const isDone =
        write.isSettled ||
        (write.deadlineMs(nowMs, this.#setup) > nowMs && this.#trySend(write, nowMs));
      if (!isDone) return;
      this.#waiting.shift();
    }
  }

  #retire(): void {
    const write = this.#sent.shift() as QueuedWrite;
    if (write.state === "inDoubt") this.#giveUp(write);
    this.#sentBytes -= (write.command as Uint8Array).length;
    if (write.session === undefined) return;
    this.#sessionWrites -= 1;
    this.#setup.session.release();
  }

  /** Finds out which of the failed writes were applied, and queues those that may be sent again. */
  async #recover(): Promise<void> {
    const { clock } = this.#setup;
    await blocksCounted(clock);
    const writes = [...this.#sent].sort((a, b) => b.order - a.order);
    const open = writes.filter(({ isSettled }) => !isSettled);
    const doubted = writes.filter(({ state }) => state === "inDoubt");
    if (open.length > 0 && doubted.length > 0) {
      const deadlineOf = (write: QueuedWrite) => write.deadlineMs(clock.nowMs(), this.#setup);
      const latest = open.reduce((a, b) => (deadlineOf(b) > deadlineOf(a) ? b : a));
      await Promise.all(doubted.map((write) => this.#probe(write, () => deadlineOf(latest))));
    }
    for (const write of open) if (this.#hasRunOut(write)) write.reject(write.error);
    if (open.some((write) => !write.isSettled && write.retriedUntilMs !== undefined))
      await sleep(clock, retryAfterMs);
    while (this.#sent.length > 0) this.#retire();
    for (const write of open) {
      if (write.isSettled) continue;
      // A lock's requests are safe to repeat at any time, and their retries pass each other anyway.
      const { isRepeatable, mayBePassed } = write.options ?? {};
      const isPassed = write.order < this.#passedOrder && !isRepeatable && !mayBePassed;
      if (isPassed) write.reject(passedError(write.error as EngineError));
      else this.#waiting.unshift(write);
    }
    this.#state = "sending";
    this.#advance();
  }

  async #probe(write: QueuedWrite, deadlineMs: () => number): Promise<void> {
    const { id } = write.session as ClientSession;
    const acknowledged = (this.#sent.peek() as QueuedWrite).sequence - 1;
    const mark = { id, sequence: write.sequence, acknowledged };
    const cause = write.error as EngineError;
    write.retriedUntilMs = undefined;
    try {
      const outcome = await this.#setup.session.probe(mark, cause, deadlineMs);
      write.state = outcome === undefined ? "unapplied" : "over";
      if (outcome === undefined) {
        const message = "the host did not respond in time; the write had no effect";
        write.error = new EngineError("CLUSTER_UNAVAILABLE", message, { cause });
      } else {
        this.#passedOrder = Math.max(this.#passedOrder, write.order);
        write.resolve(outcome);
      }
    } catch (error) {
      if (isEngineError(error, "SESSION_EXPIRED")) write.session?.expire(error);
      // A refusal is the stored outcome of the write.
      if (isEngineError(error) && error.outcome === "rejected") write.state = "over";
      write.reject(error);
    }
  }

  /** Whether a write has been retried for as long as its timeout allows. */
  #hasRunOut(write: QueuedWrite): boolean {
    if (write.isSettled || write.retriedUntilMs === undefined) return false;
    const nowMs = this.#setup.clock.nowMs();
    const deadlineMs = write.deadlineMs(nowMs, this.#setup);
    return deadlineMs <= write.retriedUntilMs && deadlineMs - nowMs <= RETRY_PAUSE_MAX_MS;
  }

  #expire(): void {
    const nowMs = this.#setup.clock.nowMs();
    const writes = [...this.#sent, ...this.#waiting.all()];
    let earliestMs = Number.POSITIVE_INFINITY;
    // Share one error, since many writes can expire at once.
    let unsent: EngineError | undefined;
    for (const write of writes) {
      if (write.isSettled || write.state === "inFlight") continue;
      const deadlineMs = write.deadlineMs(nowMs, this.#setup);
      if (deadlineMs > nowMs) earliestMs = Math.min(earliestMs, deadlineMs);
      else {
        unsent ??= this.#unsentError();
        write.reject(write.error ?? unsent);
      }
    }
    this.#waiting.purge();
    // A long queue is scanned less often.
    this.#alarm.set(Math.max(earliestMs, nowMs + writes.length / 1_000));
    this.#advance();
  }

  #unsentError(): EngineError {
    const cause = this.#failure;
    const notSent = "the write was not sent";
    if (cause?.outcome === "rejected" && retriesAfter(cause.code)) {
      const options = { cause, retryAfterMs: cause.retryAfterMs };
      return new EngineError(cause.code, `${cause.message}; ${notSent}`, options);
    }
    if (cause !== undefined || this.#sent.length === 0)
      return new EngineError(
        "CLUSTER_UNAVAILABLE",
        `the store did not respond in time; ${notSent}`,
      );
    const message = `${this.#sent.length} earlier writes were still in flight to the host; ${notSent}`;
    return new EngineError("RATE_LIMITED", message, { retryAfterMs });
  }
}

async function writeAt(
  host: AbstractKvClient,
  command: Uint8Array,
  options: WriteOptions,
): Promise<KvWriteOutcome> {
  return await BackendClient.backendOf(host).write(command, writeOutcome, options);
}

/** The session is the queue's own, so its end must not look final to a caller whose time runs out. */
function forCaller(error: EngineError): EngineError {
  if (error.code !== "SESSION_EXPIRED" || error.outcome !== "rejected") return error;
  const message =
    "the store was out of reach until the write's session ended; the write had no effect";
  return new EngineError("CLUSTER_UNAVAILABLE", message, { cause: error });
}

function passedError(cause: EngineError): EngineError {
  const [code, why] = retriesAfter(cause.code)
    ? [cause.code, cause.message]
    : (["CLUSTER_UNAVAILABLE", `the host refused the write with ${cause.code}`] as const);
  const message = `${why}; the write was not retried, because it must not follow a later one`;
  return new EngineError(code, message, { cause, retryAfterMs: cause.retryAfterMs });
}
