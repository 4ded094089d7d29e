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

/** The settings of an `EmbeddedEngine`, and which role this process may take. */
export interface SharedConfig extends EngineConfig {
  /**
   * Whether this process may host the engine. Turn it off in processes that run only for a moment.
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
   * Whether guests write through an exactly-once session, so that no write has an unknown outcome
   * when the host dies.
   * @defaultValue true
   */
  readonly exactlyOnce?: boolean;
}

/**
 * An engine that several processes on one machine use through the same directory. One process hosts
 * it, and the others reach it through a socket in the directory. When the host ends or dies,
 * another process takes over.
 *
 * @example
 * // The same line in every process:
 * await using engine = await SharedEngine.start("./data");
 * await engine.client().put("greeting", "hello");
 */
export class SharedEngine implements AsyncDisposable {
  readonly #place: HostElection;
  readonly #keepAlive = new ProcessRef();
  readonly #leave: () => Promise<void>;
  #closed: Promise<void> | undefined;

  private constructor(place: HostElection, leave: () => Promise<void>) {
    this.#place = place;
    this.#leave = leave;
  }

  /**
   * Opens the directory and resolves when calls can be served, whichever process hosts the engine.
   * If a process calls it twice, both share one engine with the settings of the first call; this
   * happens when a development server reloads modules.
   *
   * @param config the directory, or one object with the directory and the settings
   * @param settings the settings, if `config` is the directory alone
   * @throws EngineError the errors of `EmbeddedEngine.start` if this process has to host and
   *   cannot; `DATA_DIR_LOCKED` if the host does not answer or is on another machine;
   *   `STORAGE_PERMISSION_DENIED` if another user hosts
   */
  static async start(
    config: string | SharedConfig,
    settings?: Omit<SharedConfig, "dataDir">,
  ): Promise<SharedEngine> {
    const given: SharedConfig = startConfigOf(config, settings);
    const name = await realpath(given.dataDir).catch(() => resolve(given.dataDir));
    const places = placesOfProcess();
    let use = places.get(name);
    // The directory may have been replaced a moment ago.
    if (use?.opened?.isLost()) use = undefined;
    if (use === undefined || use.isOver) {
      const opened = HostElection.open(given);
      const made: Use = { place: opened, users: 0, isOver: false };
      use = made;
      places.set(name, made);
      const end = (): void => {
        made.isOver = true;
        if (places.get(name) === made) places.delete(name);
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
   * Returns a client that works as long as the engine is open, whichever process hosts. When the
   * host changes, calls wait, watches continue where they were, and leases, locks and sessions are
   * kept. Closing a client does not close the engine.
   */
  client(): EngineClient {
    return this.#place.client();
  }

  /**
   * Resolves when there is a leader.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` when the engine ends
   */
  async waitReady(options: WaitReadyOptions = {}): Promise<LeaderInfo> {
    const { engine, link } = this.#place;
    if (engine !== undefined) return await engine.waitReady(options);
    const { timeoutMs = 30_000, signal } = options;
    const client = link.client(timeoutMs);
    const admin = link.admin();
    try {
      const bounds = { timeoutMs, ...(signal && { signal }) };
      await this.#keepAlive.during(client.refresh(bounds));
      const { leaderId, term } = await admin.status(bounds);
      if (leaderId !== undefined) return { leaderId, term: term as Term };
      throw new EngineError("CLUSTER_UNAVAILABLE", "the leader has changed; wait again");
    } finally {
      await Promise.all([client.close(), admin[Symbol.asyncDispose]()]);
    }
  }

  /** The process that hosts the engine now, or `undefined` while there is none. */
  get host(): HostInfo | undefined {
    return this.#place.host.current;
  }

  /** Reports the host now and after each change. Ends with the engine. */
  hostChanges(): AsyncIterableIterator<HostInfo | undefined> {
    return new Changes(this.#place.host, { keepAlive: this.#keepAlive });
  }

  /**
   * Resolves when the engine is closed in this process. If it failed, the result is the error, such as
   * `DATA_DIR_LOST` within two seconds of the directory being deleted or moved. Never rejects.
   */
  get closed(): Promise<Error | undefined> {
    return this.#place.closed;
  }

  /**
   * Leaves the engine. If this process is the host, it finishes the calls in progress, and another
   * process takes over. You can call it again. Never rejects.
   */
  close(): Promise<void> {
    this.#closed ??= this.#leave();
    return this.#closed;
  }

  /** The same as `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** One engine of a directory in a process, however often its modules were loaded. */
interface Use {
  readonly place: Promise<HostElection>;
  opened?: HostElection;
  users: number;
  isOver: boolean;
}

function placesOfProcess(): Map<string, Use> {
  const key = Symbol.for("d-engine.shared");
  const shared = globalThis as { [key]?: Map<string, Use> };
  shared[key] ??= new Map();
  return shared[key];
}
