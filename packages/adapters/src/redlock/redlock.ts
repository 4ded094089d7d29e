import { EventEmitter } from "node:events";
import type { EngineClient, TxnResult, TxnStep } from "@d-engine/client";
import {
  AbstractKvClient,
  declareCall,
  isArray,
  isFunction,
  isOptions,
  LeaseTime,
} from "@d-engine/client/internal";
import { isClient } from "@d-engine/coordination/internal";
import { EngineError, isEngineError } from "@d-engine/core";
import { type Applied, type Operation, repeat, type Success } from "./attempts.js";
import { ExecutionError, type ExecutionResult } from "./errors.js";
import { Lock } from "./lock.js";
import { SETTING_CHECKS, SETTING_DEFAULTS, type Settings } from "./settings.js";
import { type RedlockAbortSignal, whileExtended } from "./while-extended.js";

const settingsCheck = isOptions<Settings>(SETTING_CHECKS);
const checkNew = declareCall("new Redlock", { client: isClient, settings: settingsCheck });
const checkAcquire = declareCall("acquire", { resources: isArray, settings: settingsCheck });
const checkUsing = declareCall("using", {
  resources: isArray,
  settings: settingsCheck,
  routine: isFunction,
});

/** Key prefix for all resources. */
const prefix = "redlock/";
/** The longest TTL that the cluster accepts: ten years. */
const ttlMsMax = 10 * 365 * 24 * 3_600_000;

type Routine<Result> = (signal: RedlockAbortSignal) => Promise<Result> | Result;

/**
 * The redlock 5 API on top of a d-engine cluster. A lock acquires all of its resources or none, so
 * callers that list the same resources in different orders cannot deadlock.
 *
 * @example
 * const redlock = new Redlock(client);
 * await redlock.using([sender, recipient], 5_000, async (signal) => {
 *   await transfer({ signal });
 * });
 */
export class Redlock extends EventEmitter {
  readonly settings: Settings;
  readonly #client: EngineClient;

  /** Takes a client or, as in redlock, an array of one. The cluster provides its own quorum. */
  constructor(client: EngineClient | readonly [EngineClient], settings: Partial<Settings> = {}) {
    super();
    const [first, ...others] = Array.isArray(client) ? client : [client];
    if (others.length > 0) {
      throw new EngineError(
        "INVALID_REQUEST",
        "pass exactly one client; the cluster provides its own quorum",
      );
    }
    checkNew({ client: first, settings });
    this.#client = first;
    this.settings = Object.freeze({ ...SETTING_DEFAULTS, ...settings });
    // As in redlock, an error event without a listener must not crash the process.
    this.on("error", () => undefined);
  }

  /**
   * Atomically locks all of the resources for `duration` milliseconds.
   * @throws ExecutionError if a resource is still locked after all attempts
   */
  async acquire(
    resources: readonly string[],
    duration: number,
    settings: Partial<Settings> = {},
  ): Promise<Lock> {
    checkAcquire({ resources, settings });
    const keys = keysOf(resources);
    // Use `Math.random`, which a simulation can replace.
    const value = Array.from({ length: 3 }, () => Math.random().toString(36).slice(2)).join("");
    const puts = putsOf(keys, value, duration);
    const attempt = this.#client
      .txn()
      .if(...keys.map((key) => ({ key, exists: false })))
      .then(...puts)
      // We may already hold the keys from an attempt whose response was lost.
      // biome-ignore lint/suspicious/noThenProperty: `then` is the transaction's success branch
      .else({ kind: "txn", if: keys.map((key) => ({ key, value })), then: puts });
    const success = await this.#repeat(settings, keys, {
      mayBecomeFree: true,
      attempt: async () => appliedOf(await attempt.commit(), keys.length),
    });
    const token = success.revision;
    return this.#lock({ resources, value, token }, duration, success, settings);
  }

  /**
   * Extends a lock to expire `duration` milliseconds from now. Use the returned lock from then on.
   * @throws ExecutionError if the lock has expired or the cluster does not respond
   */
  async extend(
    existing: Lock,
    duration: number,
    settings: Partial<Settings> & { readonly signal?: AbortSignal } = {},
  ): Promise<Lock> {
    const { signal, ...given } = settings;
    if (existing.expiration === 0 || this.#nowMs() >= existing.untilMs) {
      throw new ExecutionError("cannot extend an expired lock", []);
    }
    const { resources, value } = existing;
    const keys = keysOf(resources);
    const attempt = this.#client
      .txn()
      .if(...keys.map((key) => ({ key, value })))
      .then(...putsOf(keys, value, duration));
    const success = await this.#repeat(given, keys, {
      mayBecomeFree: false,
      signal,
      attempt: async () => appliedOf(await attempt.commit(), keys.length),
    });
    existing.expiration = 0;
    return this.#lock(existing, duration, success, given);
  }

  /**
   * Releases the lock so that others can acquire its resources.
   * @throws ExecutionError if the lock had already expired, so others may have held the resources
   */
  async release(lock: Lock, settings: Partial<Settings> = {}): Promise<ExecutionResult> {
    const keys = keysOf(lock.resources);
    const { value } = lock;
    const isHeld = this.#nowMs() < lock.untilMs;
    lock.expiration = 0;
    const release = this.#client
      .txn()
      .if(...keys.map((key) => ({ key, value })))
      .then(...keys.map((key) => ({ kind: "delete", keys: key }) as const));
    /** Whether an attempt whose response was lost may have released the lock. */
    let mayBeReleased = false;
    const attempt = async (): Promise<Applied> => {
      try {
        const applied = appliedOf(await release.commit(), keys.length);
        return mayBeReleased ? { ...applied, count: keys.length } : applied;
      } catch (error) {
        mayBeReleased ||= isHeld && isEngineError(error) && error.outcome === "unknown";
        throw error;
      }
    };
    const { attempts } = await this.#repeat(settings, keys, { mayBecomeFree: false, attempt });
    return { attempts };
  }

  /**
   * Runs `routine` while holding a lock on the resources, and extends the lock until the routine
   * finishes. If the lock is lost, the signal aborts and `signal.error` holds the reason.
   * @throws ExecutionError if the lock could not be acquired, or was lost before the routine
   *   finished
   */
  using<Result>(
    resources: readonly string[],
    duration: number,
    settings: Partial<Settings>,
    routine: Routine<Result>,
  ): Promise<Result>;
  using<Result>(
    resources: readonly string[],
    duration: number,
    routine: Routine<Result>,
  ): Promise<Result>;
  async using<Result>(
    resources: readonly string[],
    duration: number,
    settingsOrRoutine: Partial<Settings> | Routine<Result>,
    optionalRoutine?: Routine<Result>,
  ): Promise<Result> {
    const isShort = typeof settingsOrRoutine === "function";
    const settings = isShort ? {} : settingsOrRoutine;
    const routine = isShort ? settingsOrRoutine : optionalRoutine;
    checkUsing({ resources, settings, routine });
    const { automaticExtensionThreshold: earlyMs } = { ...this.settings, ...settings };
    if (earlyMs > duration - 100) {
      const what = `duration (${duration} ms) must exceed automaticExtensionThreshold (${earlyMs} ms) by at least 100 ms`;
      throw new EngineError("INVALID_REQUEST", what);
    }
    const clock = AbstractKvClient.clockOf(this.#client);
    const lock = await this.acquire(resources, duration, settings);
    return await whileExtended({ clock, lock, duration, earlyMs }, routine as Routine<Result>);
  }

  /** Does nothing. The caller remains responsible for closing the client. */
  quit(): Promise<void> {
    return Promise.resolve();
  }

  #nowMs(): number {
    return LeaseTime.of(AbstractKvClient.clockOf(this.#client)).nowMs();
  }

  #repeat(
    settings: Partial<Settings>,
    { length: wanted }: readonly string[],
    operation: Pick<Operation, "attempt" | "mayBecomeFree" | "signal">,
  ): Promise<Success> {
    return repeat({
      ...operation,
      client: this.#client,
      settings: { ...this.settings, ...settings },
      wanted,
      onError: (error) => this.emit("error", error),
    });
  }

  #lock(
    parts: Pick<Lock, "resources" | "value" | "token">,
    duration: number,
    { attempts, sentMs }: Success,
    settings: Partial<Settings>,
  ): Lock {
    const { driftFactor } = { ...this.settings, ...settings };
    const clock = AbstractKvClient.clockOf(this.#client);
    const untilMs = sentMs + duration - Math.round(driftFactor * duration) - 2;
    const expiration = clock.wallMs() + untilMs - this.#nowMs();
    const { resources, value, token } = parts;
    return new Lock({ redlock: this, resources, value, token, attempts, expiration, untilMs });
  }
}

function keysOf(resources: readonly string[]): string[] {
  return [...new Set(resources)].map((resource) => prefix + resource);
}

function putsOf(keys: readonly string[], value: string, duration: number): TxnStep[] {
  if (!Number.isInteger(duration) || duration < 1) {
    const what = "Duration must be an integer value in milliseconds."; // same message as redlock
    throw new EngineError("INVALID_REQUEST", what);
  }
  const ttlMs = Math.min(duration, ttlMsMax);
  return keys.map((key) => ({ kind: "put", key, value, ttlMs }));
}

function appliedOf({ succeeded, results, revision }: TxnResult, wanted: number): Applied {
  const isOurs = succeeded || results.some((one) => one.kind === "txn" && one.succeeded);
  return { count: isOurs ? wanted : 0, revision };
}
