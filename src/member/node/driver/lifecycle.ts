import { invariant } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { OpenedStorage } from "../../../raft/ports/storage-engine.ts";
import type { Transport } from "../../../raft/ports/transport.ts";
import { notServing } from "./driver-errors.ts";
import { Ticker, type TickerSetup } from "./ticker.ts";

/** The lifecycle state of a node. */
export type NodeState = "starting" | "running" | "closing" | "closed" | "failed";

export interface LifecycleSetup extends TickerSetup {
  readonly transport: Transport;
  readonly storage: OpenedStorage;
  /** Stops background work that uses the storage. */
  readonly quiesce: () => Promise<void>;
  readonly logger: Logger;
  readonly closeTimeoutMs: number;
  /** Whether no call is pending. */
  readonly idle: () => boolean;
  /** Whether the only pending calls are reads, on a node that is not the leader. */
  readonly hasOnlyFollowerReads: () => boolean;
}

/**
 * A follower that needs longer for a read is behind or cut off. Its callers ask the leader instead, and
 * its guests have no host until it has closed.
 */
const followerReadsMsMax = 1_000;

/**
 * Tracks the node's state and releases its resources exactly once, regardless of how the node
 * stops. The states are starting → running → closing → closed, and any of them can lead to failed.
 */
export class Lifecycle {
  /** Resolves once all resources are released, with the error that stopped the node, if any. */
  readonly closed: Promise<Error | undefined>;
  readonly #setup: LifecycleSetup;
  readonly #ticker: Ticker;
  readonly #closed = Promise.withResolvers<Error | undefined>();
  #state: NodeState = "starting";
  #failure: Error | undefined;
  #closingSinceMs = 0;
  #releasing = false;

  constructor(setup: LifecycleSetup) {
    this.#setup = setup;
    this.#ticker = new Ticker(setup);
    this.closed = this.#closed.promise;
  }

  get state(): NodeState {
    return this.#state;
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  /** The error that calls are currently rejected with, if any. */
  get refusal(): Error | undefined {
    return this.#state === "running" ? undefined : notServing(this.#failure);
  }

  /** Enters the running state and ticks immediately. */
  run(): void {
    invariant(this.#state === "starting", () => `cannot start a node in state ${this.#state}`);
    this.#state = "running";
    this.#ticker.tick();
  }

  /** Starts closing. Pending calls get `closeTimeoutMs` to finish. */
  beginClose(): void {
    invariant(this.#state === "running", () => `cannot close a node in state ${this.#state}`);
    this.#state = "closing";
    this.#closingSinceMs = this.#setup.clock.nowMs();
    this.#ticker.review();
  }

  /** See `Ticker.review`. */
  reviewTick(dueMs?: () => number): void {
    this.#ticker.review(dueMs);
  }

  /** Whether the node is closing and either is idle or has waited long enough for its calls. */
  get readyToEnd(): boolean {
    if (this.#state !== "closing" || this.#releasing) return false;
    const { idle, hasOnlyFollowerReads, clock, closeTimeoutMs } = this.#setup;
    if (idle()) return true;
    const waitedMs = clock.nowMs() - this.#closingSinceMs;
    return waitedMs >= closeTimeoutMs || (waitedMs >= followerReadsMsMax && hasOnlyFollowerReads());
  }

  /** Releases all resources after a close. */
  end(): void {
    void this.#release();
  }

  /** Releases all resources after a failure. The node never serves again. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#state = "failed";
    void this.#release();
  }

  async #release(): Promise<void> {
    if (this.#releasing) return;
    this.#releasing = true;
    this.#ticker.stop();
    const { transport, storage, quiesce } = this.#setup;
    await this.#attempt("the transport", () => transport.close());
    await this.#attempt("the snapshots", quiesce);
    await this.#attempt("the storage", () => storage.close());
    this.#state = this.#failure === undefined ? "closed" : "failed";
    this.#closed.resolve(this.#failure);
  }

  async #attempt(what: string, close: () => Promise<void>): Promise<void> {
    try {
      await close();
    } catch (error) {
      const failure = error instanceof Error ? error : new Error(String(error));
      this.#setup.logger.error(`failed to close ${what}: ${failure.message}`, { error });
      this.#failure ??= failure;
    }
  }
}
