import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { abortable, sleep } from "../../base/timing/sleep.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import { PrefixFollower, type RecordChange } from "../../coordination/follow/prefix-follower.ts";
import type { PartHealth } from "../../coordination/internal/part-health.ts";
import { isAccessError, isPassing } from "../../coordination/internal/passing-errors.ts";
import { retryBackoff } from "../../coordination/internal/retry-backoff.ts";
import { processLabel } from "../../coordination/ownership/process-label.ts";
import { dateMsOf } from "../../coordination/recipe-ports.ts";
import { LeaseShare, type LeaseTerms } from "./lease-share.ts";

/** The part of a queue's keys that workers watch, and the workers' own keys within it. */
export const LIVE = "live/";
export const WORKERS = `${LIVE}worker/`;

/** One registration of a worker. It ends with its lease; the worker then registers again. */
export interface Membership {
  /** Unique, and names the process. */
  readonly id: string;
  /** The key that exists for as long as the registration does. Claims must depend on it. */
  readonly key: string;
  /** The key's value, which a fence writes again. */
  readonly value: string;
  /** The key's mod revision, as far as the worker knows. */
  revision: number;
  readonly lease: LeaseShare;
}

/** The value of a worker's key, as JSON. Workers of 0.3.0 leave the value empty. */
export interface WorkerCard {
  /** How many jobs the worker runs at once. */
  readonly slots: number;
  /** Set by workers of `queue()`. Version 0.6.0 takes a worker without it for an old one. */
  readonly readsJournals?: true;
  /** Set by workers of `queue()` since 0.6.0, so it tells them from older ones. */
  readonly undoes?: true;
  /** When the worker registered, by its own clock. Set since 0.6.0. */
  readonly since?: number;
  /** The `limiter` of a BullMQ worker. */
  readonly rate?: { readonly max: number; readonly perMs: number };
}

export interface PresenceSetup {
  readonly client: EngineClient;
  /** The queue's key prefix. */
  readonly prefix: string;
  readonly terms: LeaseTerms;
  /** Describes the worker to operators. */
  readonly card?: WorkerCard;
  /** Called after each registration, once `rank` is known. */
  readonly onJoined: () => void;
  /** Called when a registration ends, before any other worker can take its jobs. */
  readonly onLost: (membership: Membership, reason: unknown) => void;
  /** Called when a worker's key has disappeared, which may leave jobs to recover. */
  readonly onDeparture: () => void;
  /** Called with the changed keys under `live/`, including the prefix, and their revision. */
  readonly onChanges: (changes: readonly RecordChange[], revision: number) => void;
  readonly health: PartHealth;
  /** Called when the client has lost its access to the queue. The worker keeps trying. */
  readonly onDenied: (error: unknown) => void;
  /** Called when the worker cannot continue, for example because its client was closed. */
  readonly onFailure: (error: unknown) => void;
}

/** Limits on the mirror of `live/`, which holds the workers and the permits of a rate limit. */
const liveLimits = { entriesMax: 250_000, bytesMax: 256 * 1024 * 1024 };

/**
 * Keeps a worker registered under a lease and mirrors the queue's `live/` keys, which is the only
 * watch that a worker needs.
 */
export class Presence {
  /** This worker's position among all workers of the queue, and their number. */
  rank = 0;
  workers = 1;
  readonly #setup: PresenceSetup;
  readonly #clock: Clock;
  readonly #follower: PrefixFollower;
  readonly #closing = new AbortController();
  readonly #ended: Promise<void>;
  readonly #workerKeys = new Set<string>();
  #hasJoined = false;
  #registered: Membership | undefined;
  #membership: Membership | undefined;

  constructor(setup: PresenceSetup) {
    this.#setup = setup;
    const { client, prefix } = setup;
    this.#clock = AbstractKvClient.clockOf(client);
    this.#follower = new PrefixFollower({
      ports: { client, clock: this.#clock },
      prefix: prefix + LIVE,
      ...liveLimits,
      onChanges: (changes, revision) => this.#onChanges(changes, revision),
      // A worker may have come and gone unseen while the watch was down.
      onLiveChange: (isLive) => {
        if (isLive) setup.health.recovered("watching");
        if (isLive && this.#membership !== undefined) setup.onDeparture();
      },
      outlasts: (error) => this.#outlasts("watching", error),
      onFailure: setup.onFailure,
    });
    this.#ended = this.#stayRegistered().catch((error: unknown) => {
      if (!this.#closing.signal.aborted) setup.onFailure(error);
    });
  }

  /** The current registration, if its lease is certain to be held. */
  get membership(): Membership | undefined {
    return this.#membership?.lease.isHeld ? this.#membership : undefined;
  }

  /** The mirrored keys, by their full names. */
  get records(): ReadonlyMap<string, KeyRecord> {
    return this.#follower.records;
  }

  /** Whether the worker `id` was registered when the mirror was last updated. */
  has(id: string): boolean {
    return this.#workerKeys.has(this.#setup.prefix + WORKERS + id);
  }

  /** Ends a registration whose claims are in doubt, so that its jobs are recovered. */
  abandon({ lease }: Membership, why: string): void {
    lease.end(new EngineError("LOCK_LOST", why));
  }

  /** Ends the registration and the watch. Never rejects. */
  close(): Promise<void> {
    this.#closing.abort();
    this.#follower.close();
    if (this.#registered !== undefined) this.abandon(this.#registered, "the worker was closed");
    return this.#ended;
  }

  async #stayRegistered(): Promise<void> {
    const { signal } = this.#closing;
    const backoff = retryBackoff(this.#clock);
    while (!signal.aborted) {
      try {
        await this.#register();
        backoff.reset();
      } catch (error) {
        const mayPass = isPassing(error) || isEngineError(error, "LEASE_NOT_FOUND");
        if (!mayPass && !this.#outlasts("registering", error)) throw error;
      }
      await sleep(this.#clock, backoff.nextMs(), { signal });
    }
  }

  /** A worker that has never had access is misconfigured, and stops (rule: recover-or-report). */
  #outlasts(activity: string, error: unknown): boolean {
    if (!this.#hasJoined || !isAccessError(error)) return false;
    if (this.#setup.health.failing(activity, error)) this.#setup.onDenied(error);
    return true;
  }

  /** Resolves when the registration has ended. */
  async #register(): Promise<void> {
    const { client, prefix, terms, card, onLost } = this.#setup;
    const { signal } = this.#closing;
    const lease = await LeaseShare.take(client, terms, signal);
    // Only real clocks have a date shift. A simulation must not depend on where it runs.
    const label = this.#clock.dateShiftMs === undefined ? "" : processLabel();
    const id = lease.id + label;
    const since = Math.floor(dateMsOf(this.#clock));
    const value = card === undefined ? "" : JSON.stringify({ ...card, since });
    const membership = { id, key: prefix + WORKERS + id, value, revision: 0, lease };
    const lost = new Promise<void>((resolve) => {
      const end = (): void => {
        const hadJoined = this.#membership === membership;
        this.#registered = this.#membership = undefined;
        if (hadJoined) onLost(membership, lease.lost.reason);
        resolve();
      };
      if (lease.lost.aborted) resolve();
      else lease.lost.addEventListener("abort", end, { once: true });
    });
    this.#registered = membership;
    try {
      await abortable(lease.put(membership.key, value), signal);
      await abortable(lost, signal);
    } finally {
      await lease.leave();
    }
  }

  #onChanges(changes: readonly RecordChange[], revision: number): void {
    const { prefix, onChanges, onDeparture, onJoined } = this.#setup;
    const ofWorkers = changes.filter(({ key }) => key.startsWith(prefix + WORKERS));
    const own = this.#registered;
    const change = ofWorkers.find(({ key }) => key === own?.key);
    if (own !== undefined) own.revision = Math.max(own.revision, change?.after?.modRevision ?? 0);
    for (const { key, after } of ofWorkers) {
      if (after === undefined) this.#workerKeys.delete(key);
      else this.#workerKeys.add(key);
    }
    onChanges(changes, revision);
    if (ofWorkers.length === 0) return;
    this.workers = Math.max(1, this.#workerKeys.size);
    this.rank = Math.max(0, [...this.#workerKeys].sort().indexOf(own?.key ?? ""));
    if (own !== undefined && change !== undefined) {
      if (change.after === undefined) this.abandon(own, "the worker's lease has ended");
      else if (this.#membership !== own) {
        this.#membership = own;
        this.#hasJoined = true;
        this.#setup.health.recovered("registering");
        onJoined();
      }
    }
    if (ofWorkers.some(({ after }) => after === undefined)) onDeparture();
  }
}
