import { isPassing } from "@d-engine/coordination/internal";
import { EngineError, type Timer } from "@d-engine/core";
import { HEAD_START_MS, Presence } from "@d-engine/jobs/internal";
import type { WorkerOptions } from "bullmq";
import { listClient } from "../clients.js";
import { connectionClosed } from "../errors.js";
import type { QueueKeys } from "../queue-keys.js";
import type { Batcher } from "../store/batcher.js";
import type { Draft } from "../store/draft.js";
import { type Claim, claim } from "./claim.js";
import { JobPicker } from "./job-picker.js";
import { recoverStalled } from "./stalled.js";

export interface ConsumerSetup {
  readonly store: Batcher;
  readonly queue: QueueKeys;
  readonly options: Partial<WorkerOptions>;
  /** The name under which a worker is listed. Other backends claim without registering. */
  readonly workerName: string | undefined;
  readonly ttlMs: number;
  readonly onError: (error: unknown) => void;
}

/** Claims a job as part of an operation, unless that is not wanted. */
export type ClaimNext = () => Claim | undefined;

const later: Claim = { kind: "later" };
const joinTimeoutMs = 30_000;
/** BullMQ asks again at once after an error, so a failed claim takes at least this long. */
const failureDelayMs = 1_000;
/** How often one call yields to preferred workers before it returns to BullMQ. */
const yieldsMax = 50;
/** A batch that keeps conflicting stops claiming, so that its jobs can finish. */
const conflictsWithClaimsMax = 4;
const unreportedStallsMax = 10_000;

/** The side of a backend that takes jobs: registration, claims, waiting and recovery. */
export class Consumer {
  readonly #setup: ConsumerSetup;
  readonly #picker: JobPicker;
  readonly #sleepers = new Set<() => void>();
  #presence: Presence | undefined;
  #listed: Promise<void> | undefined;
  #failure: unknown;
  #isClosed = false;
  #isInterrupted = false;
  #claims = 0;
  #wakeRevision = 0;
  #wakes = 0;
  /** The last claim, if it found nothing and there was no wake-up since it began. */
  #idle: Extract<Claim, { kind: "idle" }> | undefined;
  #hasTimedOut = false;
  /** Whether BullMQ checks for stalled jobs on this worker, and those it has not heard of yet. */
  #recovers = false;
  #stalls: string[] = [];
  #recovery: Promise<unknown> = Promise.resolve();
  #isRecoveryQueued = false;
  #recoveryTimer: Timer | undefined;

  constructor(setup: ConsumerSetup) {
    this.#setup = setup;
    this.#picker = new JobPicker(setup.queue);
  }

  get rank(): number {
    return this.#presence?.rank ?? 0;
  }

  /** Whether this is a worker that is neither pausing nor closing. */
  get isWorking(): boolean {
    return this.#presence !== undefined && !this.#isInterrupted;
  }

  /** Registers a worker, and resolves when it may claim jobs. */
  async join(): Promise<void> {
    const { store, workerName } = this.#setup;
    if (workerName === undefined || this.#isClosed) return;
    const presence = this.#presence ?? this.#register(workerName);
    const deadlineMs = store.clock.nowMs() + joinTimeoutMs;
    while (presence.membership === undefined && !this.#isClosed) {
      if (this.#failure !== undefined) throw this.#failure;
      const leftMs = deadlineMs - store.clock.nowMs();
      if (leftMs <= 0) {
        const what = `the worker could not register with the store within ${joinTimeoutMs} ms`;
        throw new EngineError("CLUSTER_UNAVAILABLE", what);
      }
      await this.#sleep(leftMs);
    }
    await this.#listed;
  }

  /** Claims the next job in a transaction of its own. */
  async next(token: string): Promise<Claim> {
    // BullMQ asks after every wait. If nothing has happened, the store need not be asked.
    const known = this.#hasTimedOut && this.#idleForMs() > 0 ? this.#idle : undefined;
    this.#hasTimedOut = false;
    if (known !== undefined) return known;
    try {
      for (let yields = 0; ; yields++) {
        await this.join();
        const wakes = this.#wakes;
        const result = (await this.run(token, true, (_, claimNext) => claimNext())) ?? later;
        if (result.kind !== "later") return result;
        if (yields === yieldsMax || this.#isInterrupted) return later;
        if (wakes === this.#wakes) await this.#sleep(HEAD_START_MS);
      }
    } catch (error) {
      if (!this.#isInterrupted) await this.#sleep(failureDelayMs);
      throw error;
    }
  }

  /** Runs an operation that may end by claiming the next job. */
  async run(
    token: string,
    wantsNext: boolean,
    operation: (draft: Draft, claimNext: ClaimNext) => Claim | undefined,
  ): Promise<Claim | undefined> {
    const { store } = this.#setup;
    if (!wantsNext) return await store.run((draft) => operation(draft, () => undefined));
    const now = Date.now();
    const wakes = this.#wakes;
    this.#idle = undefined;
    this.#claims += 1;
    try {
      const result = await store.run((draft) => {
        return operation(draft, () => this.#claim(draft, token, now));
      });
      this.#idle = result?.kind === "idle" && wakes === this.#wakes ? result : undefined;
      return result;
    } finally {
      this.#claims -= 1;
    }
  }

  /** Waits until a job may be available. Resolves to `false` after `timeoutMs`. */
  async wait(timeoutMs: number): Promise<boolean> {
    const wakes = this.#wakes;
    const waitMs = Math.min(timeoutMs, this.#idleForMs());
    if (waitMs > 0 && !this.#isInterrupted) await this.#sleep(waitMs);
    if (this.#isInterrupted) throw connectionClosed();
    this.#hasTimedOut = waitMs > 0 && wakes === this.#wakes;
    return !this.#hasTimedOut;
  }

  /** Ends waits, and makes new ones fail, until this is called with `false`. */
  interrupt(isInterrupted: boolean): void {
    this.#isInterrupted = isInterrupted || this.#isClosed;
    this.#wake();
  }

  /** Recovers stalled jobs. Also returns those that were recovered since the last call. */
  async checkStalled(): Promise<string[]> {
    this.#recovers = true;
    await this.join();
    await this.#recover();
    return this.#stalls.splice(0);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#recoveryTimer?.cancel();
    this.interrupt(true);
    await this.#recovery;
    await this.#presence?.close();
  }

  #claim(draft: Draft, token: string, now: number): Claim {
    const { queue, options, workerName } = this.#setup;
    const { membership, rank = 0, workers = 1 } = this.#presence ?? {};
    if (workerName !== undefined && membership === undefined) return later;
    if (draft.attempt.conflicts > conflictsWithClaimsMax) return later;
    const demand = { rank, workers, claims: this.#claims, wakeRevision: this.#wakeRevision };
    return claim(draft, { queue, picker: this.#picker, demand, options, membership, token, now });
  }

  /** How long the queue is known to have no job for this worker, unless it is woken. */
  #idleForMs(): number {
    if (this.#idle === undefined) return 0;
    const { dueAt } = this.#idle;
    return dueAt === undefined ? Number.POSITIVE_INFINITY : dueAt - Date.now();
  }

  #register(name: string): Presence {
    const { store, queue, ttlMs, onError } = this.#setup;
    const presence: Presence = new Presence({
      client: store.client,
      prefix: queue.root,
      ttlMs,
      onJoined: () => {
        const { lease } = presence.membership ?? {};
        this.#listed = lease && listClient(store, queue, name, lease).catch(this.#report);
        this.#wake();
        this.#recoverSoon();
      },
      onLost: () => this.#wake(),
      onDeparture: () => this.#recoverSoon(),
      onChanges: (_, revision) => {
        this.#wakeRevision = revision;
        this.#wake();
      },
      onFailure: (error) => {
        if (this.#failure === undefined && !this.#isClosed) onError(error);
        this.#failure ??= error;
        void presence.close();
        this.#wake();
      },
    });
    this.#presence = presence;
    return presence;
  }

  readonly #report = (error: unknown): void => {
    if (!this.#isClosed) this.#setup.onError(error);
  };

  #recoverSoon(): void {
    if (!this.#recovers || this.#isClosed || this.#isRecoveryQueued) return;
    this.#recover().catch((error: unknown) => {
      this.#report(error);
      if (!isPassing(error) || this.#isClosed) return;
      this.#recoveryTimer?.cancel();
      this.#recoveryTimer = this.#setup.store.clock.setTimer(failureDelayMs, () =>
        this.#recoverSoon(),
      );
    });
  }

  /** Runs one recovery after the other. */
  #recover(): Promise<void> {
    const { store, queue, options } = this.#setup;
    this.#isRecoveryQueued = true;
    const recovery = this.#recovery.then(async () => {
      this.#isRecoveryQueued = false;
      if (this.#isClosed) return;
      const isAlive = (worker: string) => this.#presence?.has(worker) ?? false;
      const stallsMax = options.maxStalledCount ?? 1;
      const ids = await recoverStalled(store, queue, { stallsMax, isAlive });
      this.#stalls = this.#stalls.concat(ids).slice(-unreportedStallsMax);
    });
    this.#recovery = Promise.allSettled([recovery]);
    return recovery;
  }

  #wake(): void {
    this.#wakes += 1;
    this.#idle = undefined;
    for (const end of this.#sleepers) end();
  }

  /** Waits for the next wake-up, at most `ms`, and keeps the process alive meanwhile. */
  #sleep(ms: number): Promise<void> {
    const { clock } = this.#setup.store;
    return new Promise((resolve) => {
      const end = (): void => {
        this.#sleepers.delete(end);
        timer.cancel();
        keepAlive?.cancel();
        resolve();
      };
      const timer = clock.setTimer(ms, end);
      const keepAlive = clock.keepProcess?.();
      this.#sleepers.add(end);
    });
  }
}
