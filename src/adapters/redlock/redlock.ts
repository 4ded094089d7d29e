import { EventEmitter } from "node:events";
import { EngineError } from "../../base/errors.ts";
import { isArray, isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { shownArgument } from "../../client/api/arguments/shown-argument.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { LeaseTime } from "../../client/api/kv/lease-time.ts";
import { type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import { programDateMsOf } from "../../coordination/internal/test-date.ts";
import { type ClientGate, gateOf } from "../../coordination/promised/start-gate.ts";
import { absentClient } from "../../coordination/promised/with-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { ttlOf } from "../expiry.ts";
import { type Applied, type Operation, repeat, type Success } from "./attempts.ts";
import { ExecutionError, type ExecutionResult } from "./errors.ts";
import { Lock } from "./lock.ts";
import { SETTING_CHECKS, SETTING_DEFAULTS, type Settings, withSettings } from "./settings.ts";
import { type RedlockAbortSignal, whileExtended } from "./while-extended.ts";

const isKnownSettings = isOptions<Settings>(SETTING_CHECKS);
/** The settings are Redlock's, which ignores those that it does not know. */
const settingsCheck: typeof isKnownSettings = (settings, call, name) => {
  const known = Object.keys(SETTING_CHECKS).map((one) => [one, Object(settings)[one]]);
  isKnownSettings(Object.fromEntries(known), call, name);
};
const checkNew = declareCall("new Redlock", { client: isClient, settings: settingsCheck });
const checkAcquire = declareCall("acquire", { resources: isArray, settings: settingsCheck });
const checkExtend = declareCall("extend", { settings: settingsCheck });
const checkUsing = declareCall("using", {
  resources: isArray,
  settings: settingsCheck,
  routine: isFunction,
});

/** Key prefix for all resources. */
const prefix = "redlock/";
/** How long a failed `acquire` waits for the removal of keys that it may have written. */
const undoTimeoutMs = 1_000;

type Routine<Result> = (signal: RedlockAbortSignal) => Promise<Result> | Result;

/**
 * The redlock 5 API on top of a d-engine cluster. A lock acquires all of its resources or none, so
 * callers that list the same resources in different orders cannot deadlock.
 *
 * @example
 * const redlock = new Redlock(client);
 * await redlock.using(["accounts/ann", "accounts/bob"], 5_000, async (signal) => {
 *   await transfer({ signal });
 * });
 */
export class Redlock extends EventEmitter {
  readonly settings: Settings;
  #client: EngineClient;
  /** Set until a promise of the client has resolved. */
  #gate: ClientGate | undefined;

  /**
   * Takes a client, a promise of a client or, as in redlock, an array of one. The cluster provides its own
   * quorum.
   */
  constructor(
    client:
      | EngineClient
      | PromiseLike<EngineClient>
      | readonly [EngineClient | PromiseLike<EngineClient>],
    settings: Partial<Settings> = {},
  ) {
    super();
    const [first, ...others] = Array.isArray(client) ? client : [client];
    if (others.length > 0) {
      throw new EngineError(
        "INVALID_REQUEST",
        "pass exactly one client; the cluster provides its own quorum",
      );
    }
    checkNew({ client: first, settings });
    this.#client = "then" in first ? absentClient() : first;
    if ("then" in first) this.#awaitClient(gateOf(first));
    this.settings = Object.freeze({ ...withSettings(SETTING_DEFAULTS, settings) });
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
    if (this.#gate) {
      const names = [...resources];
      return await this.#gate.call(undefined, () => this.acquire(names, duration, settings));
    }
    return await this.#acquire(resources, duration, withSettings(this.settings, settings));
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
    const { signal, ...overrides } = settings ?? {};
    checkExtend({ settings: overrides });
    if (this.#gate)
      return await this.#gate.call({ signal }, () => this.extend(existing, duration, settings));
    const given = withSettings(this.settings, overrides);
    if (existing.expiration === 0 || this.#nowMs() >= existing.untilMs) {
      throw new ExecutionError("cannot extend an expired lock", []);
    }
    const { resources, value } = existing;
    const renew = this.#ifHeld(resources, value, putsOf(resources, value, duration));
    const success = await this.#repeat(given, {
      mayBecomeFree: false,
      signal,
      attempt: () => renew.commit(),
    });
    existing.expiration = 0;
    return this.#lock(existing, duration, success, given);
  }

  /**
   * Releases the lock so that others can acquire its resources.
   * @throws ExecutionError if the lock had already expired, so others may have held the resources
   */
  async release(lock: Lock, settings: Partial<Settings> = {}): Promise<ExecutionResult> {
    if (this.#gate) return await this.#gate.call(undefined, () => this.release(lock, settings));
    const { resources, value } = lock;
    const isHeld = this.#nowMs() < lock.untilMs;
    lock.expiration = 0;
    const release = this.#ifHeld(resources, value, deletesOf(resources));
    const attempt = async (isInDoubt: boolean): Promise<Applied> => {
      const { succeeded, revision } = await release.commit();
      // An attempt whose response was lost may have released the lock.
      return { succeeded: succeeded || (isHeld && isInDoubt), revision };
    };
    const given = withSettings(this.settings, settings);
    const { attempts } = await this.#repeat(given, { mayBecomeFree: false, attempt });
    return { attempts };
  }

  /**
   * Runs `routine` while holding a lock on the resources, and extends the lock until the routine
   * finishes. If the lock is lost, the signal aborts and `signal.error` holds the reason. A lock
   * that expires before the cluster's response arrives counts as a failed attempt.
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
    const given = withSettings(this.settings, settings);
    const earlyMs = given.automaticExtensionThreshold;
    if (earlyMs > duration - 100) {
      const what = `duration (${duration} ms) must exceed automaticExtensionThreshold (${earlyMs} ms) by at least 100 ms`;
      throw new EngineError("INVALID_REQUEST", what);
    }
    if (this.#gate) {
      const names = [...resources];
      return await this.#gate.call(undefined, () =>
        this.using(names, duration, settings, routine as Routine<Result>),
      );
    }
    const clock = AbstractKvClient.clockOf(this.#client);
    const lock = await this.#acquire(resources, duration, given, validMsOf(duration, given));
    return await whileExtended({ clock, lock, duration, earlyMs }, routine as Routine<Result>);
  }

  /** Does nothing. The caller remains responsible for closing the client. */
  quit(): Promise<void> {
    return Promise.resolve();
  }

  #awaitClient(gate: ClientGate): void {
    this.#gate = gate;
    const onOpen = (client: EngineClient): void => {
      this.#client = client;
      this.#gate = undefined;
    };
    // Each call rejects with the error of a failed start.
    gate.enqueue(onOpen, () => undefined);
  }

  #nowMs(): number {
    return LeaseTime.of(AbstractKvClient.clockOf(this.#client)).nowMs();
  }

  async #acquire(
    resources: readonly string[],
    duration: number,
    settings: Settings,
    validMs?: number,
  ): Promise<Lock> {
    const value = randomText() + randomText() + randomText() + randomText();
    const puts = putsOf(resources, value, duration);
    const areFree = keysOf(resources).map((key) => ({ key, exists: false }));
    const take = this.#client.txn().of(txnParts(areFree, puts));
    const success = await this.#repeat(settings, {
      mayBecomeFree: true,
      validMs,
      attempt: async (isInDoubt) => {
        const taken = await take.commit();
        if (taken.succeeded || !isInDoubt) return taken;
        // We may already hold the keys from an attempt whose response was lost or late.
        return await this.#ifHeld(resources, value, puts).commit();
      },
      undo: () => {
        const release = this.#ifHeld(resources, value, deletesOf(resources));
        return release.commit({ timeoutMs: undoTimeoutMs });
      },
    });
    return this.#lock({ resources, value, token: success.revision }, duration, success, settings);
  }

  /** Builds a transaction that applies `steps` if the lock with this value holds the resources. */
  #ifHeld(resources: readonly string[], value: string, steps: readonly TxnStep[]) {
    const areOurs = keysOf(resources).map((key) => ({ key, value }));
    return this.#client.txn().of(txnParts(areOurs, steps));
  }

  #repeat(settings: Settings, operation: Operation): Promise<Success> {
    const onError = (error: Error): void => void this.emit("error", error);
    return repeat({ client: this.#client, settings, onError }, operation);
  }

  #lock(
    parts: Pick<Lock, "resources" | "value" | "token">,
    duration: number,
    { attempts, sentMs }: Success,
    settings: Settings,
  ): Lock {
    const untilMs = sentMs + validMsOf(duration, settings);
    const dateMs = programDateMsOf(AbstractKvClient.clockOf(this.#client));
    const expiration = Math.floor(dateMs + untilMs - this.#nowMs());
    const { resources, value, token } = parts;
    return new Lock({ redlock: this, resources, value, token, attempts, expiration, untilMs });
  }
}

/** How long the holder may rely on a lock, counted from when it sent the request. */
function validMsOf(duration: number, { driftFactor }: Settings): number {
  return duration - Math.round(driftFactor * duration) - 2;
}

/** Returns 30 random bits. Uses `Math.random`, which a simulation can replace. */
function randomText(): string {
  return Math.floor(Math.random() * 2 ** 30)
    .toString(32)
    .padStart(6, "0");
}

function keysOf(resources: readonly string[]): string[] {
  return (resources.length === 1 ? resources : [...new Set(resources)]).map(
    (resource) => prefix + resource,
  );
}

function putsOf(resources: readonly string[], value: string, duration: number): TxnStep[] {
  if (!Number.isInteger(duration)) {
    const what = "Duration must be an integer value in milliseconds."; // same message as redlock
    throw new EngineError("INVALID_REQUEST", what);
  }
  if (duration < 1) {
    const what = `duration must be at least 1 ms, got ${shownArgument(duration)}`;
    throw new EngineError("INVALID_REQUEST", what);
  }
  const { ttlMs } = ttlOf(duration);
  return keysOf(resources).map((key) =>
    ttlMs === undefined ? { kind: "put", key, value } : { kind: "put", key, value, ttlMs },
  );
}

function deletesOf(resources: readonly string[]): TxnStep[] {
  return keysOf(resources).map((key) => ({ kind: "delete", keys: key }));
}
