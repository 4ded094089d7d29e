import { MessageChannel } from "node:worker_threads";
import type { LeaderInfo, MembershipSnapshot } from "@d-engine/client";
import { type ChangeSource, Changes } from "@d-engine/client/internal";
import { EngineError, type NodeIdentity } from "@d-engine/core";
import {
  guardedLogger,
  type NodeState,
  ProcessRef,
  ThreadClient,
  ThreadLink,
} from "@d-engine/server";
import { atExit, EngineFailure, removeHolderSync } from "@d-engine/server/internal";
import type { EngineConfig } from "../embedded-engine.js";
import { startConfigOf } from "../start-config.js";
import { type WaitReadyOptions, waitReady } from "../wait-ready.js";
import { EngineThread } from "./engine-thread.js";
import type { StartedWorker } from "./worker-messages.js";

/** The settings of an `EmbeddedEngine`, without the hook that reports the progress of a start. */
export interface ThreadedConfig extends Omit<EngineConfig, "onProgress"> {
  /**
   * Whether your thread keeps a copy of all keys and values, so that `get` needs no message to the
   * engine: always for `eventual` reads, and for `lease` reads while this node leads others.
   * @defaultValue true
   */
  readonly localReads?: boolean;
}

/**
 * An `EmbeddedEngine` in its own thread, for programs that can be busy for longer than an election
 * timeout. The node keeps working, and keeps its leadership, while your code computes. Each call
 * costs a message to that thread and back.
 *
 * @example
 * await using engine = await ThreadedEngine.start("./data");
 * await engine.waitReady({ timeoutMs: 5_000 });
 * const client = engine.client();
 * await client.put("config/rate", "100");
 */
export class ThreadedEngine implements AsyncDisposable {
  readonly #started: StartedWorker;
  readonly #link: ThreadLink;
  readonly #keepAlive = new ProcessRef();
  readonly #leaseEnd = new EngineFailure();
  /**
   * Resolves when the thread has ended, with the error that ended it, if there was one. Never
   * rejects.
   */
  readonly closed: Promise<Error | undefined>;
  #state: NodeState = "running";
  #failure: Error | undefined;

  private constructor(thread: EngineThread, started: StartedWorker, link: ThreadLink) {
    this.#started = started;
    this.#link = link;
    const { lockSocket } = started;
    const cancelExit =
      lockSocket === undefined ? undefined : atExit(() => removeHolderSync(lockSocket));
    this.closed = thread.ended.then((failure) => {
      cancelExit?.();
      this.#failure = failure;
      this.#state = failure === undefined ? "closed" : "failed";
      link.end(failure);
      this.#leaseEnd.report(failure);
      return failure;
    });
  }

  /**
   * Starts the thread, and an engine in it. The settings are copied to the thread.
   *
   * @throws EngineError like `EmbeddedEngine.start`, and `INVALID_REQUEST` for settings that cannot
   *   be copied
   */
  static async start(
    config: string | ThreadedConfig,
    beside?: Omit<ThreadedConfig, "dataDir">,
  ): Promise<ThreadedEngine> {
    const given: ThreadedConfig = startConfigOf(config, beside);
    const { logger, signal, localReads = true, ...settings } = given;
    signal?.throwIfAborted();
    const { port1, port2 } = new MessageChannel();
    const thread = new EngineThread(
      { config: settings, localReads, port: port2 },
      logger && guardedLogger(logger),
    );
    const onAbort = (): void => thread.terminate();
    signal?.addEventListener("abort", onAbort, { once: true });
    const started = await thread.started;
    signal?.removeEventListener("abort", onAbort);
    if (started !== undefined) {
      return new ThreadedEngine(thread, started, new ThreadLink(port1, started.welcome));
    }
    port1.close();
    const failure = await thread.ended;
    signal?.throwIfAborted();
    throw failure ?? new EngineError("CLOSED", "the engine's thread ended while it started");
  }

  /** Returns a client of this engine. Closing it does not close the engine. */
  client(): ThreadClient {
    return this.#leaseEnd.bind(new ThreadClient(this.#link));
  }

  /**
   * The state of the engine: `running` until `close` is called, the disk fails, or an error ends
   * the thread.
   */
  get state(): NodeState {
    return this.#state;
  }

  /**
   * The id of this node and of its cluster, which are fixed when the data directory is created.
   */
  get identity(): NodeIdentity {
    return this.#started.identity;
  }

  /** The `host:port` on which the engine listens, or `undefined` if it does not. */
  get address(): string | undefined {
    return this.#started.address;
  }

  /** The `host:port` for operators, or `undefined` without `adminListen`. */
  get adminAddress(): string | undefined {
    return this.#started.adminAddress;
  }

  /** The leader, as far as this thread knows. */
  get leaderInfo(): LeaderInfo | undefined {
    return this.#leader.current;
  }

  /** Whether this node leads. This may have changed by the time you act on it. */
  get isLeader(): boolean {
    return this.leaderInfo?.leaderId === this.identity.nodeId;
  }

  /**
   * As `EmbeddedEngine.waitReady`.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` when the engine ends
   */
  waitReady(options?: WaitReadyOptions): Promise<LeaderInfo> {
    const vote = this.#link.statusSource(({ awaitsVote }) => awaitsVote === true);
    const ready = this.#link.statusSource(({ leader, awaitsVote }) =>
      awaitsVote ? undefined : leader,
    );
    return waitReady(ready, () => this.#failure, options, { awaitsVote: () => vote.current });
  }

  /** As `EmbeddedEngine.leaderChangeNotifier`. */
  leaderChangeNotifier(): AsyncIterableIterator<LeaderInfo | undefined> {
    return new Changes(this.#leader, { keepAlive: this.#keepAlive });
  }

  /** As `EmbeddedEngine.watchMembership`. */
  watchMembership(): AsyncIterableIterator<MembershipSnapshot> {
    const source = this.#link.statusSource(({ membership }) => membership);
    return new Changes(source, { keepAlive: this.#keepAlive });
  }

  /** Closes the engine like `EmbeddedEngine.close`, and ends its thread. */
  async close(): Promise<void> {
    if (this.#state === "running") {
      this.#state = "closing";
      this.#link.close();
    }
    await this.#keepAlive.during(this.closed);
  }

  /** The same as `close`. */
  stop(): Promise<void> {
    return this.close();
  }

  /** The same as `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #leader(): ChangeSource<LeaderInfo | undefined> {
    return this.#link.statusSource(({ leader }) => leader);
  }
}
