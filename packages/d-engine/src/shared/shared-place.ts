import { join, resolve } from "node:path";
import type { AbstractKvClient, RemoteClient } from "@d-engine/client";
import { EngineError, isEngineError, type Logger, silentLogger } from "@d-engine/core";
import {
  askLockHolder,
  type GuestLink,
  guardedLogger,
  KeepAlive,
  type LockHolder,
  lockFreed,
  lockHolder,
  Presence,
  SharedClient,
  type SharedSurroundings,
} from "@d-engine/server";
import type { EmbeddedEngine } from "../embedded-engine.js";
import type { ThreadedEngine } from "../thread/threaded-engine.js";
import { type HostInfo, HostSource } from "./host-source.js";
import { type PlacePorts, placePorts } from "./place-ports.js";
import type { SharedConfig } from "./shared-engine.js";
import { notAnswering, SilentHost } from "./silent-host.js";

/** Pause before this process tries to host again after it has failed at that. */
const againMs = 1_000;
/** A host that has shown no sign of life for so long is stopped, or blocked. */
const frozenMs = 10_000;
/** One that does not say who it is, as those of the first release, is given up after this. */
const unknownMs = 30_000;
const askMs = 1_000;
/** Roughly what it takes to be seen as the one who takes over. */
const turnMs = 25;
/** What no later attempt will find otherwise. */
const lasting: ReadonlySet<string> = new Set([
  "DATA_CORRUPTION",
  "INVALID_REQUEST",
  "INVALID_ADDRESS",
  "STORAGE_PERMISSION_DENIED",
]);

/**
 * A data directory as this process takes part in it: as the host of its engine, or as a guest of the
 * process that is. The directory's lock alone decides which (rule S1), and the end of a host is told by
 * the system (S2): nothing here goes by time.
 */
export class SharedPlace implements SharedSurroundings {
  readonly host = new HostSource();
  /** Resolves when it was closed, or nothing can be done here any more: with the reason. */
  readonly closed: Promise<Error | undefined>;
  readonly exactlyOnce: boolean;
  readonly #config: SharedConfig;
  readonly #ports: PlacePorts;
  readonly #lockDirectory: string;
  readonly #logger: Logger;
  readonly #closing = new AbortController();
  readonly #keepAlive: KeepAlive;
  readonly #served: Promise<void>;
  #onServed: (() => void) | undefined;
  #onNotServed: ((error: unknown) => void) | undefined;
  /** Nothing of this process is in the directory any more. */
  readonly #left: Promise<void>;
  #hasServed = false;
  #engine: EmbeddedEngine | ThreadedEngine | undefined;
  #hosted: AbstractKvClient | undefined;
  #link: GuestLink | undefined;
  #presence: Presence | undefined;
  /** Of clients that are open. */
  readonly #guests = new Set<RemoteClient>();
  readonly #silent: SilentHost;

  private constructor(config: SharedConfig, ports: PlacePorts) {
    this.#config = config;
    this.#ports = ports;
    this.#keepAlive = new KeepAlive(ports.system.clock);
    this.exactlyOnce = config.exactlyOnce ?? true;
    this.#lockDirectory = join(resolve(config.dataDir), "lock");
    this.#served = new Promise((resolve, reject) => {
      this.#onServed = resolve;
      this.#onNotServed = reject;
    });
    this.#logger = config.logger === undefined ? silentLogger : guardedLogger(config.logger);
    this.#silent = new SilentHost({
      host: this.host,
      dataDir: config.dataDir,
      lockDirectory: this.#lockDirectory,
      system: ports.system,
      logger: this.#logger,
      link: () => this.link,
      signal: this.#closing.signal,
    });
    this.closed = this.#run().then(
      () => undefined,
      (error: Error) => error,
    );
    // What cannot be removed from the directory is cleared away by the next host.
    this.#left = this.closed.then((error) => this.#end(error)).catch(() => undefined);
  }

  /** Resolves when calls can be served, by this process or another. */
  static async open(config: SharedConfig, ports: PlacePorts = placePorts): Promise<SharedPlace> {
    const place = new SharedPlace(config, ports);
    await place.#keepAlive.during(place.#served);
    return place;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  get hosted(): AbstractKvClient | undefined {
    return this.#hosted;
  }

  /** The engine in this process, while it hosts. */
  get engine(): EmbeddedEngine | ThreadedEngine | undefined {
    return this.#engine;
  }

  get link(): GuestLink {
    if (this.#link === undefined) throw new EngineError("CLOSED", "the engine is closed");
    return this.#link;
  }

  client(): SharedClient {
    const guest = this.link.client(this.#config.requestTimeoutMs ?? 5_000);
    this.#guests.add(guest);
    return new SharedClient(this, guest, () => this.#guests.delete(guest));
  }

  hold(lease: number, lost: AbortSignal): void {
    const presence = this.#presence;
    if (presence === undefined || lost.aborted) return;
    presence.hold(lease);
    lost.addEventListener("abort", () => presence.letGo(lease), { once: true });
  }

  doubt(): void {
    this.#silent.doubt();
  }

  /** Gives the directory up when the calls of all processes that are under way have been answered. */
  async close(): Promise<void> {
    this.#closing.abort(new EngineError("CLOSED", "the engine is closed"));
    await this.#keepAlive.during(Promise.all([this.#engine?.close(), this.#left]));
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      let failure: unknown;
      try {
        failure = this.#config.mayHost === false ? await this.#wait() : await this.#serve();
      } catch (error) {
        if (signal.aborted) return;
        if (isEngineError(error, "DATA_DIR_LOCKED")) {
          if (await this.#isOutOfReach()) throw error;
          await this.#visit();
          continue;
        }
        if (!this.#hasServed || (isEngineError(error) && lasting.has(error.code))) throw error;
        failure = error;
      }
      if (signal.aborted) return;
      if (failure !== undefined) {
        this.#logger.error("this process does not host the engine at the moment", {
          error: failure,
        });
      }
      await this.#pause(againMs);
    }
  }

  /** Hosts until that ends; resolves with what ended it. */
  async #serve(): Promise<Error | undefined> {
    const { signal } = this.#closing;
    const { system } = this.#ports;
    // Each attempt of a waiting call would hold up the start that it waits for.
    for (const guest of this.#guests) guest.expectRetry();
    const engine = await this.#ports.startEngine(this.#config, signal);
    await this.#takePart().catch(async (error: unknown) => {
      await engine.close();
      throw error;
    });
    this.#engine = engine;
    this.#hosted = engine.client();
    const sinceMs = system.clock.wallMs();
    const holder = await lockHolder(this.#lockDirectory, system);
    this.host.become({ pid: system.pid, machine: holder?.machine ?? "", sinceMs, isSelf: true });
    this.#isServed();
    if (signal.aborted) await engine.close();
    const failure = await engine.closed;
    this.#hosted = undefined;
    this.#engine = undefined;
    this.host.become(undefined);
    return failure;
  }

  /** Is a guest until the host has gone. */
  async #visit(): Promise<void> {
    await this.#takePart();
    const { signal } = this.#closing;
    const visit = new AbortController();
    let refusal: unknown;
    const gone = lockFreed(this.#lockDirectory, signal, this.#ports.system).catch((error) => {
      if (!signal.aborted) refusal = error;
    });
    const met = this.#meet(AbortSignal.any([signal, visit.signal]));
    if (!this.#hasServed) await Promise.race([gone, met]);
    met.catch((error: Error) => this.#logger.warn(error.message));
    await gone;
    visit.abort();
    this.host.become(undefined);
    if (refusal !== undefined) return await this.#stayOut(refusal);
    // Any of them may take over, and the lock lets one do so. It costs them less to try in turn.
    if (!signal.aborted) await this.#pause((await this.#presence!.rank()) * turnMs);
  }

  /** The host is there, and not to be reached; nobody tells when it has gone. */
  async #stayOut(cause: unknown): Promise<void> {
    const holder = await lockHolder(this.#lockDirectory, this.#ports.system).catch(() => undefined);
    const who = holder === undefined ? "a process" : `process ${holder.pid} (${holder.program})`;
    const message = `${who} of another user has ${this.#config.dataDir} open: run both as the same user`;
    const error = new EngineError("STORAGE_PERMISSION_DENIED", message, { cause });
    if (!this.#hasServed) throw error;
    this.#logger.error(message);
    await this.#pause(againMs);
  }

  /** Without taking the directory: until somebody else has, and has gone. */
  async #wait(): Promise<undefined> {
    // One that was killed has left its name, too.
    if ((await lockHolder(this.#lockDirectory, this.#ports.system)) !== undefined)
      await this.#visit();
    if (!this.#hasServed) {
      const message = `no process has ${this.#config.dataDir} open, and this one is not allowed to host it (mayHost is false)`;
      throw new EngineError("CLUSTER_UNAVAILABLE", message);
    }
  }

  /**
   * Resolves when the host has answered.
   *
   * @throws EngineError `DATA_DIR_LOCKED` when it does not get its turns, or is of a version that nobody
   *   can be a guest of
   */
  async #meet(signal: AbortSignal): Promise<void> {
    const client = this.link.client(askMs);
    const { clock } = this.#ports.system;
    const sinceMs = clock.nowMs();
    try {
      for (;;) {
        const isThere = await client.refresh({ timeoutMs: askMs, signal }).then(
          () => true,
          () => false,
        );
        if (signal.aborted) return;
        const holder = await lockHolder(this.#lockDirectory, this.#ports.system);
        if (isThere) {
          this.host.become(holder && infoOf(holder));
          this.#isServed();
          return;
        }
        // What was found first may be of a host that is gone, and the next one about to say who it is.
        const waitedMs = clock.nowMs() - sinceMs;
        const silentMs = Math.min(waitedMs, holder?.silentMs ?? waitedMs - unknownMs + frozenMs);
        if (silentMs >= frozenMs) throw await this.#locked(holder);
      }
    } finally {
      await client.close();
    }
  }

  async #locked(holder: LockHolder | undefined): Promise<EngineError> {
    const { dataDir } = this.#config;
    if (holder !== undefined)
      return new EngineError("DATA_DIR_LOCKED", notAnswering(holder, dataDir));
    const who = (await askLockHolder(this.#lockDirectory, this.#ports.system)) ?? "another process";
    const message = `${who} has ${dataDir} open and cannot share it: end it, or upgrade it if it runs d-engine 0.1.0`;
    return new EngineError("DATA_DIR_LOCKED", message);
  }

  async #takePart(): Promise<void> {
    this.#link ??= await this.#ports.openLink(this.#lockDirectory);
    if (process.platform === "win32") return;
    this.#presence ??= await Presence.show(this.#lockDirectory, this.#ports.system);
  }

  /** Whether the holder of the directory cannot be reached through it: on another machine, or on Windows. */
  async #isOutOfReach(): Promise<boolean> {
    if (process.platform === "win32") return true;
    if (this.#hasServed) return false;
    const holder = await lockHolder(this.#lockDirectory, this.#ports.system);
    return holder !== undefined && !holder.isHere && holder.silentMs < frozenMs;
  }

  #isServed(): void {
    this.#hasServed = true;
    this.#onServed?.();
    for (const guest of this.#guests) guest.retryNow();
  }

  async #end(error: Error | undefined): Promise<void> {
    this.#onNotServed?.(error ?? new EngineError("CLOSED", "the engine was closed"));
    this.#closing.abort(error);
    this.host.end();
    // Watches that are open would look for another host for ever.
    await Promise.all([...this.#guests].map((guest) => guest.close()));
    await this.#presence?.close();
    await this.#link?.close();
  }

  #pause(delayMs: number): Promise<void> {
    const { signal } = this.#closing;
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        signal.removeEventListener("abort", end);
        resolve();
      };
      const timer = this.#ports.system.clock.setTimer(delayMs, end);
      signal.addEventListener("abort", end);
    });
  }
}

function infoOf({ pid, machine, sinceMs }: LockHolder): HostInfo {
  return { pid, machine, sinceMs, isSelf: false };
}
