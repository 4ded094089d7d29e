import { EngineError, isEngineError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../../client/api/kv/abstract-kv-client.ts";
import { isFull } from "../../../client/api/retry.ts";
import { systemClock } from "../../../client/api/system-clock.ts";
import { isPassing } from "../../../coordination/internal/passing-errors.ts";
import { spread } from "../../../coordination/internal/retry-backoff.ts";
import { gateOf } from "../../../coordination/promised/start-gate.ts";
import { internalsOf, runningOn } from "../../../coordination/recipe-ports.ts";
import { Turn } from "../../../coordination/transact/turn.ts";
import { usingReserve } from "../../../jobs/core/reserve.ts";
import type { QueueKeys } from "../queue-keys.ts";
import { Cache, type Read, rangeOf } from "./cache.ts";
import { commit, isTooLarge } from "./commit.ts";
import { type Attempt, Draft } from "./draft.ts";

/** An atomic operation. It may run several times, so it must change nothing but the draft. */
export type Operation<T> = (draft: Draft) => T;

interface Pending {
  readonly operation: Operation<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** Set if the operation may use the job reserve of a full store. */
  readonly reserveOf: QueueKeys | undefined;
  /** Why the store has refused the operation, if it now runs with the reserve. */
  refusal?: EngineError;
  /** Settles the call with the outcome of the last run. */
  settle?: () => void;
}

const pendingMax = 1_000_000;
/** A batch takes no further operation once it has this size. */
const batchMax = { changes: 2_000, chars: 512 * 1024 };
const parallelReadsMax = 256;
/** Removing a flow takes a few rounds of reads for each of its levels. */
const loadsMax = 2_000;
const retryForMs = 30_000;
/** A blocked event loop may use up that time, and time out the reads of one attempt. */
const attemptsMin = 3;
const retryDelayMsMax = 250;
/** Jobs are queued by revision, so one that was seen longer ago than this is read again. */
const revisionAgeMsMax = 50;

/**
 * Runs the operations of one client in call order, as a Redis connection would. Operations that
 * arrive while a commit is in flight share the next transaction.
 */
export class Batcher {
  clock: Clock = systemClock;
  readonly cache = new Cache();
  /** Resolves once there is a client, or rejects if there will be none. Unset from then on. */
  ready: Promise<void> | undefined;
  readonly #pending: Pending[] = [];
  #client: EngineClient | undefined;
  #last: Promise<unknown> | undefined;
  #isRunning = false;
  #round = 0;

  constructor(client: EngineClient | PromiseLike<EngineClient>) {
    const connect = (given: EngineClient): void => {
      this.#client = given;
      this.clock = AbstractKvClient.clockOf(given);
      this.ready = undefined;
      if (!batchers.has(given)) batchers.set(given, this);
    };
    if ("then" in client) this.ready = gateOf(client).call(undefined, connect);
    else connect(client);
    // Every call reports the failure.
    this.ready?.catch(() => undefined);
  }

  /** Await `ready` first. */
  get client(): EngineClient {
    invariant(this.#client !== undefined, "the BullMQ backend was used before it had a client");
    return this.#client;
  }

  /** Resolves to the result of `operation` once the store has confirmed it. */
  run<T>(operation: Operation<T>): Promise<T> {
    return this.#submit(operation, undefined);
  }

  /**
   * Like `run`, for an operation that moves or removes jobs of `queue`. If the store refuses it, it runs
   * again with `attempt.refusal` set and must then write little, for which a full store has a reserve.
   */
  move<T>(queue: QueueKeys, operation: Operation<T>): Promise<T> {
    return this.#submit(operation, queue);
  }

  #submit<T>(operation: Operation<T>, reserveOf: QueueKeys | undefined): Promise<T> {
    if (this.#pending.length >= pendingMax) {
      const message = `${pendingMax} BullMQ operations are already waiting; await some first`;
      return Promise.reject(new EngineError("RATE_LIMITED", message));
    }
    const result = new Promise((resolve, reject) => {
      this.#pending.push({ operation, resolve, reject, reserveOf });
    });
    this.#last = result;
    if (!this.#isRunning) {
      this.#isRunning = true;
      queueMicrotask(() => void this.#start());
    }
    return result as Promise<T>;
  }

  /** Resolves when the operations submitted so far have ended. Their callers get any errors. */
  async settled(): Promise<void> {
    if (this.ready !== undefined) await this.ready;
    if (this.#pending.length > 0) await Promise.allSettled([this.#last]);
  }

  /** Enforces the limit of the cache for a client that only reads. A batch does so when it ends. */
  shrinkIfIdle(): void {
    if (!this.#isRunning) this.cache.shrink();
  }

  async #start(): Promise<void> {
    try {
      if (this.ready !== undefined) await this.ready;
    } catch (error) {
      for (const { reject } of this.#pending.splice(0)) reject(error);
      this.#isRunning = false;
      return;
    }
    await runningOn(this.client, () => this.#drain());
  }

  async #drain(): Promise<void> {
    // The number of operations that must run alone, to find out which of them the store refuses.
    let suspects = 0;
    while (this.#pending.length > 0) {
      const batch = this.#pending.slice(0, suspects > 0 ? 1 : batchMax.changes);
      suspects = Math.max(0, suspects - 1);
      const turn = new Turn(this.client);
      try {
        await this.#commitWithRetries(batch, turn);
        for (const { settle } of batch) settle?.();
      } catch (error) {
        if (batch.length > 1 && isRefusal(error)) {
          suspects = batch.length;
          continue;
        }
        const first = batch[0]!;
        if (first.reserveOf !== undefined && first.refusal === undefined && isAboutSize(error)) {
          first.refusal = error;
          suspects += 1;
          continue;
        }
        for (const { reject } of batch) reject(error);
      } finally {
        void turn.end();
      }
      this.#pending.splice(0, batch.length);
      this.cache.shrink();
      // Let the callers submit their next operations, so that these form one batch.
      await new Promise<void>((resolve) => this.clock.defer(resolve));
    }
    this.#last = undefined;
    this.#isRunning = false;
  }

  /** May shorten `batch`. The operations that it drops stay pending. */
  async #commitWithRetries(batch: Pending[], turn: Turn): Promise<void> {
    const { cache, clock } = this;
    const { standby } = internalsOf(this.client);
    // Time in which the host is starting or busy does not count.
    const servedMs = () => clock.nowMs() - (standby?.pausedMs ?? 0);
    const deadlineMs = servedMs() + retryForMs;
    const { refusal, reserveOf } = batch[0]!;
    const reserve = refusal && reserveOf && usingReserve(reserveOf.root);
    let stale: Read[] = [];
    for (let conflicts = 0; ; conflicts++) {
      let failure: unknown;
      turn.beginAttempt();
      try {
        const attempt = { store: this, cache, clock, conflicts, refusal, round: ++this.#round };
        await this.#load(stale);
        const draft = await this.#prepare(batch, attempt);
        if (isSnapshotRead(draft) || (await commit(this.client, draft, reserve, turn))) return;
        stale = readsOf(draft);
      } catch (error) {
        if (!isPassing(error) || isRefusal(error) || mayHaveCommitted(error)) throw error;
        failure = error;
      }
      if (servedMs() >= deadlineMs && conflicts + 1 >= attemptsMin)
        throw failure ?? tooManyConflicts(conflicts + 1);
      // The first conflict usually means only that the cache was out of date.
      if (conflicts === 0 || turn.retryNow) continue;
      await sleep(clock, Math.min(retryDelayMsMax, 2 ** conflicts) * spread(clock.nowMs()));
    }
  }

  /** Runs the batch until the cache holds everything that it reads. */
  async #prepare(batch: Pending[], attempt: Attempt): Promise<Draft> {
    const isRevisionOld = this.clock.nowMs() - this.cache.contactMs > revisionAgeMsMax;
    for (let loads = 0; loads <= loadsMax;) {
      const draft = runBatch(batch, attempt);
      if (draft === undefined) continue;
      const needsRevision = isRevisionOld && draft.hasQueued && !draft.isOrderChecked;
      const needsReload = draft.changes === 0 || (loads === 0 && needsRevision);
      // Reading again is cheaper than a commit that only checks conditions.
      if (needsReload && draft.missing.size === 0) {
        for (const read of readsOf(draft)) draft.refresh(read);
      }
      if (draft.missing.size === 0) return draft;
      await this.#load([...draft.missing.values()]);
      loads += 1;
    }
    const what = `a BullMQ operation needs more than ${loadsMax} rounds of reads`;
    throw new EngineError("INVALID_REQUEST", `${what}; is a flow nested too deeply?`);
  }

  async #load(reads: readonly Read[]): Promise<void> {
    const loadOne = async (read: Read): Promise<void> => {
      const { keys, shape } = rangeOf(read);
      const range = await this.client.range(keys, { ...shape, consistency: "linearizable" });
      this.cache.learn(read, range, this.clock.nowMs(), this.#round);
    };
    for (let from = 0; from < reads.length; from += parallelReadsMax) {
      await Promise.all(reads.slice(from, from + parallelReadsMax).map(loadOne));
    }
  }
}

/** Runs the operations that fit. Returns `undefined` if the shortened batch must run again. */
function runBatch(batch: Pending[], attempt: Attempt): Draft | undefined {
  const draft = new Draft(attempt);
  for (const [at, pending] of batch.entries()) {
    const { changes } = draft;
    try {
      const result = pending.operation(draft);
      const resolve = (): void => pending.resolve(result);
      pending.settle = resolve;
    } catch (error) {
      pending.settle = () => pending.reject(error);
      if (draft.changes !== changes && draft.missing.size === 0) {
        // Changes cannot be undone one by one, so this operation needs a batch of its own.
        batch.length = Math.max(1, at);
        if (at > 0) return undefined;
        draft.discardChanges();
      }
    }
    if (draft.changes >= batchMax.changes || draft.chars >= batchMax.chars) batch.length = at + 1;
  }
  return draft;
}

function readsOf({ used }: Draft): Read[] {
  return Array.from(used.values(), ({ read }) => read);
}

/** Whether the draft changes nothing, and all that it read was true at one recent revision. */
function isSnapshotRead({ changes, used, attempt }: Draft): boolean {
  if (changes > 0) return false;
  const facts = [...used.values()];
  return facts.every((one) => one.round === attempt.round && one.revision === facts[0]?.revision);
}

/** Whether the store refused the request for its contents. */
function isRefusal(error: unknown): boolean {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  return isFull(error) || !isPassing(error);
}

function isAboutSize(error: unknown): error is EngineError {
  return isFull(error) || isTooLarge(error);
}

function mayHaveCommitted(error: unknown): boolean {
  return isEngineError(error) && error.outcome !== "rejected";
}

function tooManyConflicts(attempts: number): EngineError {
  const what = `a BullMQ operation conflicted with other writes in all ${attempts} attempts`;
  return new EngineError("WAIT_TIMEOUT", `${what} within ${retryForMs} ms; nothing was written`);
}

const batchers = new WeakMap<object, Batcher>();

/** A promise and its client share a batcher, unless the client had one before the promise resolved. */
export function batcherOf(given: EngineClient | PromiseLike<EngineClient>): Batcher {
  const client = "then" in given ? (gateOf(given).value ?? given) : given;
  const batcher = batchers.get(client) ?? new Batcher(client);
  batchers.set(client, batcher);
  return batcher;
}
