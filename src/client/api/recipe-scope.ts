import { BusyMap } from "../../base/busy-map.ts";
import { EngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Logger } from "../../base/ports/logger.ts";
import type { AbstractKvClient } from "./kv/abstract-kv-client.ts";
import type { MemberClock } from "./member-clocks.ts";

/**
 * `alone` is a node without other members. A member is `starting` until it first knows of a leader, and
 * `leaderless` whenever it later knows of none, or has stopped.
 */
export type ClusterState = "alone" | "starting" | "led" | "leaderless";

/** `timeoutMs` is how long the engine waits for running work. */
type StopListener = (reason: EngineError, timeoutMs: number) => void;

/**
 * What the locks, leaders and schedules of one engine have in common, whichever of its clients they
 * use: a supply of leases, and an orderly stop when the engine closes.
 * @internal
 */
export class RecipeScope {
  /** Identifies the engine. Several scopes may share one engine. */
  readonly engine: object;
  /** The program's logger, if it has passed one. It never throws. */
  readonly logger: Logger | undefined;
  readonly clusterState: (() => ClusterState) | undefined;
  /** Asks the members for the time. */
  readonly memberClocks: (() => Promise<readonly MemberClock[]>) | undefined;
  readonly #newClient: () => AbstractKvClient;
  readonly #listeners = new BusyMap<unknown, StopListener>();
  #leaseOwner: AbstractKvClient | undefined;
  #running = 0;
  #onIdle: (() => void) | undefined;
  #reason: EngineError | undefined;
  #stopped: Promise<void> | undefined;

  constructor(
    newClient: () => AbstractKvClient,
    {
      engine,
      logger,
      clusterState,
      memberClocks,
    }: Partial<Pick<RecipeScope, "engine" | "logger" | "clusterState" | "memberClocks">> = {},
  ) {
    this.clusterState = clusterState;
    this.memberClocks = memberClocks;
    this.logger = logger;
    this.#newClient = newClient;
    this.engine = engine ?? this;
  }

  /** Makes the recipes of `client` part of this scope, and returns the client. */
  bind<Client extends AbstractKvClient>(client: Client): Client {
    client.joinScope(this, true);
    return client;
  }

  /** The client that grants the recipes' leases, so that a lease can outlive a short-lived client. */
  get leaseOwner(): AbstractKvClient {
    this.#leaseOwner ??= this.#newClient().withoutLeaseLimit();
    return this.#leaseOwner;
  }

  /** Why recipes must stop, once `stop` has been called. */
  get stopReason(): EngineError | undefined {
    return this.#reason;
  }

  /** Calls `listener` when `stop` is called, unless it already was. Returns how to unsubscribe. */
  onStop(listener: StopListener): () => void {
    this.#listeners.set(listener, listener);
    return () => this.#listeners.delete(listener);
  }

  /** Makes `stop` wait for `work`. The engine still serves calls meanwhile. */
  async running<T>(work: () => Promise<T>): Promise<T> {
    this.enter();
    try {
      return await work();
    } finally {
      this.leave();
    }
  }

  /** Like `running`, but the caller must pair each call with exactly one `leave`. */
  enter(): void {
    this.#running += 1;
  }

  leave(): void {
    this.#running -= 1;
    if (this.#running === 0) this.#onIdle?.();
  }

  /**
   * Asks all recipes to stop and waits up to `timeoutMs` for running work. Whatever is still held
   * then is no longer renewed, but not released either, because its work may still be going on.
   * Returns `undefined` if there is nothing to wait for. Never rejects.
   */
  stop(clock: Clock, timeoutMs: number): Promise<void> | undefined {
    if (this.#reason !== undefined) return this.#stopped;
    const reason = new EngineError("CLOSED", "the engine is closing");
    this.#reason = reason;
    for (const listener of this.#listeners.values()) listener(reason, timeoutMs);
    const abandon = (): void => this.#leaseOwner?.endLeases();
    if (this.#running === 0) return void abandon();
    const keepAlive = clock.keepProcess?.();
    this.#stopped = new Promise((resolve) => {
      const timer = clock.setTimer(timeoutMs, () => this.#onIdle?.());
      this.#onIdle = () => {
        this.#onIdle = undefined;
        timer.cancel();
        keepAlive?.cancel();
        abandon();
        resolve();
      };
    });
    return this.#stopped;
  }
}
