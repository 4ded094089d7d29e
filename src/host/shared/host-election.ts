import { resolve } from "node:path";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { type Logger, silentLogger } from "../../base/ports/logger.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { Lease } from "../../client/api/kv/lease.ts";
import { EngineFailure } from "../../member/server/engine-failure.ts";
import { isNotListeningError, notListeningError } from "../../member/server/join/directory-fit.ts";
import type { GuestDirectory } from "../../member/server/local/guest-directory.ts";
import type { GuestLink } from "../../member/server/local/guest-link.ts";
import { HostConnection } from "../../member/server/local/host-connection.ts";
import type { SharedSurroundings } from "../../member/server/local/shared-backend.ts";
import { SharedClient } from "../../member/server/local/shared-client.ts";
import type { DirectoryStandby } from "../../member/server/local/standby/directory-standby.ts";
import { isSuspended } from "../../member/server/local/suspended.ts";
import { guardedLogger } from "../../member/server/observability/guarded-hooks.ts";
import { ProcessRef } from "../../member/server/process-ref.ts";
import {
  awaitHolderExit,
  type HolderExit,
  lockHolder,
} from "../../store/storage/node/lock-holder.ts";
import { errnoOf, storageError } from "../../store/storage/storage-errors.ts";
import type { EmbeddedEngine } from "../embedded-engine.ts";
import type { ThreadedEngine } from "../thread/threaded-engine.ts";
import { type ElectionDeps, nodeElectionDeps } from "./election-deps.ts";
import { listens } from "./engine-settings.ts";
import { explainHost, type HostState, type NamedProcess } from "./host-errors.ts";
import { HostFailures, isOutdatedStoreError } from "./host-failures.ts";
import { HostProbe } from "./host-probe.ts";
import { HostSource } from "./host-source.ts";
import { JoinedDirectory } from "./joined-directory.ts";
import { NewHost } from "./new-host.ts";
import {
  checkHiddenHost,
  type HiddenHost,
  isHostRemote,
  otherUserError,
  type ReachOptions,
  reachHost,
} from "./reach-host.ts";
import type { SharedConfig } from "./shared-engine.ts";
import { SilentHost } from "./silent-host.ts";
import { awaitsBetterHost } from "./successor.ts";
import { SuspensionProbe } from "./suspension-probe.ts";
import type { Takeover } from "./takeover.ts";

export interface HostElectionConfig extends SharedConfig {
  /**
   * Set by CLI commands, which do not know the settings that the store normally runs with. A
   * temporary host yields to any engine and never compacts, purges or takes snapshots.
   */
  readonly isTemporary?: boolean;
}

/** The delay before the next attempt after a failure. */
const retryMs = 1_000;
/** The retry delay while the directory is locked but its holder is unreachable. */
const hiddenHostRetryMs = 100;
/** Roughly how long a guest process needs to take over and be seen as the new host. */
const takeoverStaggerMs = 25;
/** Delays a CLI command's takeover so that regular engines get to take over first. */
const temporaryDelayMs = 300;
/** How long a process leaves the directory to one that takes precedence. */
const precedenceMs = 2_000;
/** The wait that follows a long one within this time. A process that came too late asks again. */
const slowPrecedenceMs = 20_000;

/**
 * Decides whether this process hosts the engine for a shared directory or connects to another
 * process as a guest. The directory lock alone determines the host (rule: single-host), and the
 * kernel reports a host's exit (rule: proof-of-death). After serving one store, an instance never
 * switches to a different store.
 */
export class HostElection implements SharedSurroundings {
  readonly host = new HostSource();
  /** Resolves on close, to the error that caused it, if any. */
  readonly closed: Promise<Error | undefined>;
  /** Whether `#closing` has aborted. Every call reads this, and the signal is slow. */
  isClosed = false;
  readonly exactlyOnce: boolean;
  readonly logger: Logger;
  /** Both are set once the host's status is known, before the first client is made. */
  standby: DirectoryStandby | undefined;
  takeover: Takeover | undefined;
  /** Whether the host has reported that its cluster has no leader. */
  lacksLeader: (() => boolean) | undefined;
  lacksMajority = false;
  /** Why this process last failed to take over, even if another one has done so since. */
  hostingError: unknown;
  /** Whether the application has yet to get its engine, so that its start can still fail. */
  isStarting = true;
  readonly #config: HostElectionConfig;
  readonly #deps: ElectionDeps;
  readonly #joined: JoinedDirectory;
  readonly #closing = new AbortController();
  readonly #failure = new EngineFailure();
  readonly #keepAlive: ProcessRef;
  readonly #newHost: NewHost;
  readonly #served: Promise<void>;
  #onServed: (() => void) | undefined;
  #onNotServed: ((error: unknown) => void) | undefined;
  #onClosed: ((error: Error | undefined) => void) | undefined;
  /** Resolves when this process has released everything it held in the directory. */
  readonly #left: Promise<void>;
  #hasServed = false;
  /** When the last long wait for a better host ended. */
  #longWaitAtMs = Number.NEGATIVE_INFINITY;
  #engine: EmbeddedEngine | ThreadedEngine | undefined;
  #hosted: AbstractKvClient | undefined;
  #silent: SilentHost | undefined;
  /** The process that served last. */
  #lastHost: NamedProcess | undefined;
  /** Why this process's last attempt to host or to join failed, unless a host has served since. */
  #lastError: unknown;
  /** Set while the node is a cluster member that this process could not put on the network. */
  #unfit: EngineError | undefined;
  readonly #failures: HostFailures;
  /** When this process first found the directory locked by an unreachable process. */
  #hiddenHost: HiddenHost | undefined;
  /** The connection that all clients share, opened for the first one or by `prepare`. */
  #connection: HostConnection | undefined;
  readonly #leases = new Set<Lease>();

  private constructor(config: HostElectionConfig, deps: ElectionDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#keepAlive = new ProcessRef(deps.clock);
    this.#failures = new HostFailures(deps.clock);
    this.#newHost = new NewHost(this.host, deps.clock);
    this.exactlyOnce = config.exactlyOnce ?? true;
    this.#joined = new JoinedDirectory(resolve(config.dataDir), deps, (error) => this.#stop(error));
    this.#served = new Promise((resolve, reject) => {
      this.#onServed = resolve;
      this.#onNotServed = reject;
    });
    this.closed = new Promise((resolve) => {
      this.#onClosed = resolve;
    });
    this.logger = config.logger === undefined ? silentLogger : guardedLogger(config.logger);
    this.#left = this.#run()
      .then(
        () => this.#stop(undefined),
        (error: Error) => this.#stop(error),
      )
      .then(() => this.#leave());
  }

  /** Resolves when calls can be served, by this process or another. */
  static async open(
    config: HostElectionConfig,
    deps: ElectionDeps = nodeElectionDeps,
  ): Promise<HostElection> {
    const election = new HostElection(config, deps);
    await election.#keepAlive.during(election.#served);
    return election;
  }

  get failure(): EngineError | undefined {
    return this.#failure.reason;
  }

  get hosted(): AbstractKvClient | undefined {
    return this.#hosted;
  }

  get hostsMember(): boolean {
    return this.#engine?.hasPeers === true;
  }

  /** The engine, if this process is currently the host. */
  get engine(): EmbeddedEngine | ThreadedEngine | undefined {
    return this.#engine;
  }

  get link(): GuestLink {
    const directory = this.#joined.current;
    if (directory === undefined) throw new EngineError("CLOSED", "the engine is closed");
    return directory.link;
  }

  /** The error for calls that are made after the engine has closed or failed. */
  get closedError(): EngineError {
    return this.failure ?? new EngineError("CLOSED", "the engine is closed");
  }

  get directory(): GuestDirectory | undefined {
    return this.#joined.current;
  }

  get dataDir(): string {
    return this.#config.dataDir;
  }

  get config(): SharedConfig {
    return this.#config;
  }

  /** Whether this process serves other machines when it is the host. */
  get listens(): boolean {
    return listens(this.#config);
  }

  /** Whether this process takes backups when it is the host. */
  get backsUp(): boolean {
    return Boolean(this.#config.backupTo);
  }

  /** Lets other processes see which settings of this process are not in force. */
  recordLostSettings(names: readonly string[]): void {
    this.#joined.recordLostSettings(names);
  }

  /** Keeps a process that does not listen from taking over while the node has other voters. */
  noteVoters(nodeId: number, voters: readonly number[]): void {
    const isUnfit = !this.listens && voters.some((id) => id !== nodeId);
    if (isUnfit === (this.#unfit !== undefined)) return;
    this.#setUnfit(isUnfit ? notListeningError(this.dataDir, nodeId) : undefined);
  }

  #setUnfit(reason: EngineError | undefined): void {
    this.#unfit = reason;
    this.#joined.introduce(this.#mayHost);
  }

  /** Returns the latest time at which a host was starting or busy. */
  readonly pausedUntilMs = (): number => this.standby?.pausedUntilMs ?? Number.NEGATIVE_INFINITY;

  /** Set once this process has been served. */
  get silentHost(): SilentHost | undefined {
    return this.#silent;
  }

  get hostState(): HostState {
    const successor = this.takeover?.successor;
    if (successor !== undefined) return { kind: "takingOver", successor };
    const isResponding = this.host.isPresent && this.host.current?.isSilent !== true;
    if (isResponding && this.lacksLeader?.()) return { kind: "leaderless" };
    if (this.host.isPresent) return { kind: "present", host: this.#lastHost };
    return { kind: "absent", last: this.#lastHost, failure: this.#unfit ?? this.#lastError };
  }

  /** Names the host instead of its socket, which the caller knows as `endpoint`. */
  explain(error: EngineError, endpoint = this.directory?.link.endpoint): EngineError {
    if (endpoint === undefined) return error;
    return explainHost(error, { dataDir: this.dataDir, endpoint }, this.hostState);
  }

  /** Returns a new client. `explain` adds context to the errors of its calls. */
  client(explain?: (error: EngineError) => EngineError): SharedClient {
    return this.#failure.bind(new SharedClient(this, this.#connect(), undefined, explain));
  }

  /** Connects a guest to its host, so that the first call does not have to. */
  prepare(): void {
    if (this.#engine === undefined && !this.isClosed) this.#connect().client.prepare();
  }

  #connect(): HostConnection {
    if (this.#connection === undefined) {
      const timeoutMs = this.#timeoutMs;
      const client = this.link.client(timeoutMs, this.pausedUntilMs, () => this.doubt());
      this.#connection = new HostConnection(this, client, timeoutMs, this.pausedUntilMs);
    }
    return this.#connection;
  }

  granted(lease: Lease): void {
    if (lease.lost.aborted) return;
    this.#leases.add(lease);
    lease.lost.addEventListener("abort", () => this.#leases.delete(lease), { once: true });
  }

  /** Gives leases more time, because cluster time was paused from `fromMs` to `toMs`. */
  extendLeases(fromMs: number, toMs: number): void {
    const nowMs = this.#deps.clock.nowMs();
    for (const lease of this.#leases) lease.extendByPause(nowMs - fromMs, nowMs - toMs);
  }

  hold(lease: number, lost: AbortSignal): void {
    this.#joined.hold(lease, lost);
  }

  doubt(): void {
    this.#silent?.doubt();
    void this.takeover?.doubt();
  }

  responded(): Promise<void> | undefined {
    return this.#newHost.responded();
  }

  /** Checks now whether the directory or its store is gone, and stops if so. */
  isLost(): boolean {
    return this.#joined.isLost();
  }

  /** Releases the directory once the in-flight calls of all processes have completed. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.#closing.abort(new EngineError("CLOSED", "the engine is closed"));
    await this.#keepAlive.during(this.#left);
  }

  async #run(): Promise<void> {
    while (!this.isClosed) {
      try {
        await this.#hostOrVisit();
      } catch (thrown) {
        if (this.isLost() || this.isClosed) return;
        const error = errnoOf(thrown) ? storageError("sharing", this.#joined.path, thrown) : thrown;
        const isOutdated = this.isStarting && isOutdatedStoreError(thrown);
        if (!this.#hasServed || isOutdated || this.#failures.isPermanent(thrown)) throw error;
        await this.#retryAfter(error);
      }
    }
  }

  async #retryAfter(error: unknown): Promise<void> {
    this.logger.error("this process cannot host the engine right now; retrying", { error });
    this.#lastError = error;
    this.hostingError = error;
    this.#joined.introduce(false);
    await this.#pause(retryMs);
  }

  async #hostOrVisit(): Promise<void> {
    const found = await this.#joined.find();
    if (!this.#mayHost) return await this.#visitOnly(found);
    if (found !== undefined) await this.#letBetterHostGoFirst(found);
    let failure: Error | undefined;
    try {
      failure = await this.#serve();
    } catch (error) {
      // The cluster has grown since this process last asked a host.
      if (this.#hasServed && isNotListeningError(error)) return this.#setUnfit(error);
      if (!isEngineError(error, "DATA_DIR_LOCKED")) throw error;
      const directory = await this.#joined.require();
      if (!this.#hasServed && (await isHostRemote(directory))) throw error;
      return await this.#visit(directory);
    }
    if (this.#failures.wouldRecur(failure)) this.#stop(failure);
    if (this.isClosed) return;
    await (failure === undefined ? this.#pause(temporaryDelayMs) : this.#retryAfter(failure));
  }

  async #letBetterHostGoFirst(directory: GuestDirectory): Promise<void> {
    const { clock } = this.#deps;
    const fromMs = clock.nowMs();
    const isRepeated = fromMs < this.#longWaitAtMs + slowPrecedenceMs;
    const untilMs = fromMs + (isRepeated ? slowPrecedenceMs : precedenceMs);
    // If the lock directory cannot be read, the attempt to host creates it or reports why.
    const isAwaited = () => awaitsBetterHost(directory, this).catch(() => false);
    while (!this.isClosed && clock.nowMs() < untilMs && (await isAwaited())) {
      await this.#pause(takeoverStaggerMs);
    }
    // The wait is shorter if another process has begun its own earlier, and has taken over.
    if (!isRepeated && clock.nowMs() > fromMs + precedenceMs / 2)
      this.#longWaitAtMs = clock.nowMs();
  }

  /** Hosts until the engine stops, and resolves to its failure, if any. */
  async #serve(): Promise<Error | undefined> {
    const { isTemporary, ...config } = this.#config;
    const hosting = new AbortController();
    const stop = (): void => hosting.abort(new EngineError("CLOSED", "the engine is closed"));
    this.#closing.signal.addEventListener("abort", stop);
    if (this.isClosed) stop();
    const claim = {
      directory: this.#joined.current?.ref,
      needsStore: this.#hasServed || isTemporary,
      isStarting: this.isStarting && !isTemporary,
      ...(isTemporary && { onYield: stop }),
    };
    // Hold back retries of pending calls, because they would slow down the engine startup that the
    // calls are waiting for.
    this.#connection?.client.expectRetry();
    try {
      const given = { ...config, dataDir: this.#joined.path, claim, onHandOver: stop };
      return await this.#host(await this.#deps.startEngine(given, hosting.signal), hosting.signal);
    } catch (error) {
      if (hosting.signal.aborted) return undefined;
      throw error;
    } finally {
      this.#closing.signal.removeEventListener("abort", stop);
    }
  }

  async #host(
    engine: EmbeddedEngine | ThreadedEngine,
    stop: AbortSignal,
  ): Promise<Error | undefined> {
    try {
      const directory = await this.#joined.require();
      await this.#joined.showPresence(directory, true, this);
      const { lockDirectory, system } = directory;
      const holder = await lockHolder(lockDirectory, system);
      const machine = holder?.machine ?? "";
      this.#startServing(directory, holder);
      this.#engine = engine;
      this.#hosted = engine.client();
      this.host.become({ pid: system.pid, machine, sinceMs: system.clock.wallMs(), isSelf: true });
      stop.addEventListener("abort", () => void engine.close());
      if (stop.aborted) await engine.close();
      return await engine.closed;
    } catch (error) {
      await engine.close();
      throw error;
    } finally {
      this.#hosted = undefined;
      this.#engine = undefined;
      this.host.become(undefined);
    }
  }

  /** Connects as a guest and never hosts, for a process that must not. */
  async #visitOnly(directory: GuestDirectory | undefined): Promise<void> {
    // A holder record does not prove that the host is alive; a killed host leaves it behind.
    const holder = directory && (await lockHolder(directory.lockDirectory, directory.system));
    if (directory !== undefined && holder !== undefined) await this.#visit(directory);
    if (this.#hasServed) return await this.#pause(retryMs);
    const message = `no process has ${this.#config.dataDir} open, and this one is not allowed to host it (mayHost is false)`;
    throw new EngineError("CLUSTER_UNAVAILABLE", message);
  }

  /** Stays connected to the host as a guest until the host is gone. */
  async #visit(directory: GuestDirectory): Promise<void> {
    const { lockDirectory, system } = directory;
    // In a freshly copied directory, the sockets may still reach the original directory's host.
    const isCopy = (await lockHolder(lockDirectory, system))?.isOfOriginal === true;
    const exit = isCopy ? undefined : await this.#follow(directory);
    if (exit === undefined || exit.kind === "absent") return await this.#awaitHiddenHost(directory);
    this.#hiddenHost = undefined;
    if (exit.kind === "lost" && this.#hasServed)
      throw new EngineError("DATA_DIR_LOST", exit.message);
    if (exit.kind === "damaged") throw new EngineError("DATA_CORRUPTION", exit.message);
    // The lock allows only one takeover, but staggering the attempts avoids wasted work.
    const { isTemporary } = this.#config;
    await this.#pause(
      isTemporary ? temporaryDelayMs : (await this.#joined.rank()) * takeoverStaggerMs,
    );
  }

  async #follow(directory: GuestDirectory): Promise<HolderExit> {
    const { dataDir } = this.#config;
    await this.#joined.showPresence(
      directory,
      this.#mayHost && this.#lastError === undefined,
      this,
    );
    const visit = new AbortController();
    const end = (): void => visit.abort(this.#closing.signal.reason);
    this.#closing.signal.addEventListener("abort", end);
    if (this.isClosed) end();
    const exit = awaitHolderExit(directory.lockDirectory, visit.signal, directory.system);
    const reaching = reachHost(directory, visit.signal, this.#newHost, this.#reachOptions);
    const reached = reaching.then((holder) => {
      if (visit.signal.aborted) return;
      this.#connection?.client.prepare();
      this.#startServing(directory, holder);
      const { pid, machine, sinceMs } = holder ?? {};
      this.host.become(
        holder && { pid: pid!, machine: machine!, sinceMs: sinceMs!, isSelf: false },
        true,
      );
    });
    try {
      if (!this.#hasServed) await Promise.race([exit, reached]);
      reached.catch((error: Error) => {
        if (visit.signal.aborted) return;
        // The open connection would reach the old host, which does not keep writes in order.
        if (isEngineError(error, "VERSION_MISMATCH")) this.#stop(error);
        else this.logger.warn(error.message);
      });
      return await exit;
    } catch (error) {
      if (errnoOf(error) !== "EACCES") throw error;
      const denied = await otherUserError(directory, dataDir, error);
      // This error is not permanent: the next host may run as the same user as this process.
      throw this.#hasServed ? new Error(denied.message, { cause: denied }) : denied;
    } finally {
      this.#closing.signal.removeEventListener("abort", end);
      visit.abort();
      this.host.become(undefined);
    }
  }

  /**
   * Handles a directory that is locked although no socket responds. The lock holder has either just
   * exited, or is frozen and its socket is gone.
   */
  async #awaitHiddenHost(directory: GuestDirectory): Promise<void> {
    if (this.#hiddenHost === undefined) {
      const sinceMs = directory.system.clock.nowMs();
      this.#hiddenHost = { sinceMs, suspension: new SuspensionProbe() };
      return;
    }
    await checkHiddenHost(directory, this.#hiddenHost, this.#reachOptions);
    await this.#pause(hiddenHostRetryMs);
  }

  get #reachOptions(): ReachOptions {
    const { dataDir, isTemporary } = this.#config;
    const patience = this.#hasServed ? "endless" : isTemporary ? "short" : "whileBlocked";
    return { dataDir, patience, warn: (message) => this.logger.warn(message) };
  }

  get #timeoutMs(): number {
    return this.#config.requestTimeoutMs ?? 5_000;
  }

  get #mayHost(): boolean {
    return this.#config.mayHost !== false && this.#unfit === undefined;
  }

  #startServing(directory: GuestDirectory, host: NamedProcess | undefined): void {
    this.#joined.watchStore(directory);
    this.#joined.introduce(this.#mayHost);
    this.#lastHost = host;
    this.#lastError = undefined;
    this.#failures.served();
    this.#hiddenHost = undefined;
    this.#silent ??= new SilentHost({
      host: this.host,
      named: () => this.#lastHost,
      dataDir: this.dataDir,
      clock: this.#deps.clock,
      probe: HostProbe.of(directory, this.#closing.signal),
      isSuspended: (pid) => isSuspended(pid, directory.system),
      timeoutMs: this.#timeoutMs,
      logger: this.logger,
    });
    this.#hasServed = true;
    this.#onServed?.();
    this.#connection?.client.retryNow();
  }

  /** Ends leases and calls immediately. The directory is released after `#run` returns. */
  #stop(error: Error | undefined): void {
    if (this.#hasServed) this.#failure.report(error);
    this.#onNotServed?.(error ?? new EngineError("CLOSED", "the engine was closed"));
    this.#onClosed?.(error);
    this.isClosed = true;
    this.#closing.abort(error);
    this.host.end();
  }

  async #leave(): Promise<void> {
    // Close the connection, or its watches would keep looking for another host forever.
    await this.#connection?.leave();
    await this.#joined.close();
  }

  /** Ends early if a new host responds, or on close. Callers check for the latter. */
  async #pause(delayMs: number): Promise<void> {
    if (this.isClosed) return;
    const pause = new AbortController();
    const waitMs = this.#newHost.isAwaited ? Math.min(delayMs, takeoverStaggerMs) : delayMs;
    const end = (): void => pause.abort();
    this.#closing.signal.addEventListener("abort", end);
    const forget = this.#newHost.onResponse(end);
    await sleep(this.#deps.clock, waitMs, { signal: pause.signal, ref: false }).catch(
      () => undefined,
    );
    forget();
    this.#closing.signal.removeEventListener("abort", end);
  }
}
