import { realpath } from "node:fs/promises";
import { resolve } from "node:path";
import type { EngineClient, LeaderInfo } from "@d-engine/client";
import { Changes } from "@d-engine/client/internal";
import { EngineError, type Term } from "@d-engine/core";
import { ProcessRef } from "@d-engine/server";
import type { EngineConfig } from "../embedded-engine.js";
import { startConfigOf } from "../start-config.js";
import type { WaitReadyOptions } from "../wait-ready.js";
import { HostElection } from "./host-election.js";
import type { HostInfo } from "./host-source.js";

/** The settings of an `EmbeddedEngine`, plus options for sharing the directory. */
export interface SharedConfig extends EngineConfig {
  /**
   * Whether this process may host the engine. Turn it off in short-lived processes.
   * @defaultValue true
   */
  readonly mayHost?: boolean;
  /**
   * Whether the engine runs in its own thread when this process hosts it, so that other processes
   * don't wait while this one is busy.
   * @defaultValue false
   */
  readonly inThread?: boolean;
  /**
   * Whether processes other than the host write through an exactly-once session, so that no write
   * has an unknown outcome when the host dies.
   * @defaultValue true
   */
  readonly exactlyOnce?: boolean;
}

/**
 * An engine that several processes on one machine use through the same directory. One process hosts
 * it, and the others reach it through a socket in the directory. When the host exits or crashes,
 * another process takes over.
 *
 * @example
 * // The same line in every process:
 * await using engine = await SharedEngine.start("./data");
 * await engine.client().put("greeting", "hello");
 */
export class SharedEngine implements AsyncDisposable {
  readonly #election: HostElection;
  readonly #keepAlive = new ProcessRef();
  readonly #leave: () => Promise<void>;
  #closed: Promise<void> | undefined;

  private constructor(place: HostElection, leave: () => Promise<void>) {
    this.#election = place;
    this.#leave = leave;
  }

  /**
   * Opens the directory and resolves when calls can be served, whichever process hosts the engine.
   * Repeated calls in one process, as when a development server reloads modules, share one engine
   * with the settings of the first call.
   *
   * @param config the data directory, or an object with the directory and the settings
   * @param settings the settings, if `config` is a path
   * @throws EngineError the same errors as `EmbeddedEngine.start` if this process must host the
   *   engine and cannot; `DATA_DIR_LOCKED` if the host is unresponsive or on another machine;
   *   `STORAGE_PERMISSION_DENIED` if the host runs as another user
   */
  static async start(
    config: string | SharedConfig,
    settings?: Omit<SharedConfig, "dataDir">,
  ): Promise<SharedEngine> {
    const given: SharedConfig = startConfigOf(config, settings);
    const name = await realpath(given.dataDir).catch(() => resolve(given.dataDir));
    const elections = electionsOfProcess();
    let use = elections.get(name);
    // The directory may have been replaced a moment ago.
    if (use?.opened?.isLost()) use = undefined;
    if (use === undefined || use.isOver) {
      const opened = HostElection.open(given);
      const made: Use = { place: opened, users: 0, isOver: false };
      use = made;
      elections.set(name, made);
      const end = (): void => {
        made.isOver = true;
        if (elections.get(name) === made) elections.delete(name);
      };
      opened.then((place) => {
        made.opened = place;
        return place.closed.then(end);
      }, end);
    }
    const joined = use;
    joined.users += 1;
    const place = await joined.place;
    return new SharedEngine(place, async () => {
      joined.users -= 1;
      if (joined.users > 0) return;
      joined.isOver = true;
      await place.close();
    });
  }

  /**
   * Returns a client that works as long as the engine is open, no matter which process is the host.
   * When the host changes, calls wait, watches resume where they left off, and leases, locks and
   * sessions are kept. Closing a client does not close the engine.
   */
  client(): EngineClient {
    return this.#election.client();
  }

  /**
   * Resolves when there is a leader.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` if the engine stops
   */
  async waitReady(options: WaitReadyOptions = {}): Promise<LeaderInfo> {
    const { engine, link } = this.#election;
    if (engine !== undefined) return await engine.waitReady(options);
    const { timeoutMs = 30_000, signal } = options;
    const client = link.client(timeoutMs);
    const admin = link.admin();
    try {
      const bounds = { timeoutMs, ...(signal && { signal }) };
      await this.#keepAlive.during(client.refresh(bounds));
      const { leaderId, term } = await admin.status(bounds);
      if (leaderId !== undefined) return { leaderId, term: term as Term };
      throw new EngineError("CLUSTER_UNAVAILABLE", "the leader changed; call waitReady again");
    } finally {
      await Promise.all([client.close(), admin[Symbol.asyncDispose]()]);
    }
  }

  /** The process that currently hosts the engine, or `undefined` if there is none. */
  get host(): HostInfo | undefined {
    return this.#election.host.current;
  }

  /** Yields the current host, then each change. Ends when the engine closes. */
  hostChanges(): AsyncIterableIterator<HostInfo | undefined> {
    return new Changes(this.#election.host, { keepAlive: this.#keepAlive });
  }

  /**
   * Resolves when the engine closes in this process, with the error that stopped it, if any. For
   * example, `DATA_DIR_LOST` is reported within two seconds of the directory being deleted or
   * moved. Never rejects.
   */
  get closed(): Promise<Error | undefined> {
    return this.#election.closed;
  }

  /**
   * Closes the engine in this process. A host first finishes in-flight calls, then another process
   * takes over. Safe to call more than once. Never rejects.
   */
  close(): Promise<void> {
    this.#closed ??= this.#leave();
    return this.#closed;
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** A directory's engine, shared across all copies of this module in the process. */
interface Use {
  readonly place: Promise<HostElection>;
  opened?: HostElection;
  users: number;
  isOver: boolean;
}

function electionsOfProcess(): Map<string, Use> {
  const key = Symbol.for("d-engine.shared");
  const shared = globalThis as { [key]?: Map<string, Use> };
  shared[key] ??= new Map();
  return shared[key];
}
