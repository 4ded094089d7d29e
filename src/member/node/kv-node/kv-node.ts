import { EngineError, type LeaderHint } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import type { KeyValue } from "../../../client/api/client-types.ts";
import { DamagedPage } from "../../../raft/ports/page-store.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { readDenialOf } from "../../../store/kv/auth/authorize.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { LoweredLimits } from "../../../store/kv/limits.ts";
import {
  type KeyRange,
  lowestByte,
  prefixRange,
  shortBound,
  shortSpan,
  spanRange,
} from "../../../store/kv/prefix-range.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import { channelPayloadIn } from "../../../wire/codec/channel-query.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { isWaitingExchange } from "../../../wire/codec/exchange-encoder.ts";
import { keyToString, stringToKey } from "../../../wire/codec/key-string.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { decodeKvQuery } from "../../../wire/codec/kv-query-decoder.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import { encodeWriteCommand } from "../../../wire/codec/write-command-encoder.ts";
import { appendStamp, encodeKvWrite, withIdentity } from "../../../wire/codec/write-marks.ts";
import { type Health, judgeHealth } from "../driver/condition/health.ts";
import type { Driver } from "../driver/driver.ts";
import { notServing, stoppedWhileProposed } from "../driver/driver-errors.ts";
import { LongRead } from "../driver/reads/pending-read.ts";
import { isUnreadableState } from "../driver/unreadable-state.ts";
import type { LocalWatch, WatchSpec } from "../watch/local-watch.ts";
import { WATCH_DEFAULTS, type WatchBounds } from "../watch/watch-bounds.ts";
import { WatchHub, type WatchMetrics } from "../watch/watch-hub.ts";
import { AnswerBytes } from "./answer-bytes.ts";
import { CallDeadline } from "./call-deadline.ts";
import { accessOf, type Caller, LOCAL_IDENTITY, throwDenial } from "./caller.ts";
import { DeferredRenewals } from "./deferred-renewals.ts";
import { EarlyReleases } from "./early-releases.ts";
import { ExpiryGate, type OnHeld, type Ranges } from "./expiry-gate.ts";
import { type FeatureGate, openGate } from "./feature-gate.ts";
import { HistorySpan } from "./history-span.ts";
import { KvIntake, type KvProposal } from "./kv-intake.ts";
import type {
  DataIntegrity,
  LocalMembership,
  LocalNode,
  LocalNodeStatus,
  QueryRequestOptions,
  ReadRequestOptions,
  ScanRequestOptions,
  WatchRequestOptions,
  WriteRequestOptions,
} from "./local-node.ts";
import { getAll, PART, type Scanned, scanAll } from "./long-answers.ts";
import { MaintenanceProposer } from "./maintenance-proposer.ts";
import { type NodeAuth, StoreAuth } from "./node-auth.ts";
import { NodeChannels } from "./node-channels.ts";
import type { MaintenanceCommand } from "./timed-store.ts";
import { FAILED, TurnQueue } from "./turn-queue.ts";
import { UrgentExpiry } from "./urgent-expiry.ts";
import { WaitingExchanges } from "./waiting-exchanges.ts";
import { WallClockExpiry } from "./wall-clock-expiry.ts";
import { WriteLane } from "./write-lane.ts";

/** The part of `MemberGuard` that tracks whether authentication is enabled. */
export interface AuthGuard {
  readonly lacksClusterSecret: boolean;
  /** Called when authentication is enabled or disabled. */
  review(): void;
}

/** The part of `MemberLimits` that limits the store's writes and reports differences. */
export interface SharedLimits {
  readonly lower: LoweredLimits;
  readonly differences: readonly string[];
  onChange: (() => void) | undefined;
}

/** The key-value operations of one node, which combine its driver, store and watches. */
export class KvNode implements LocalNode {
  readonly driver: Driver<WriteOutcome>;
  readonly store: KvStateMachine;
  readonly membership: LocalMembership;
  readonly auth: NodeAuth;
  /** Set by a server that takes scheduled backups. @internal */
  backupReport?: () => NonNullable<LocalNodeStatus["backups"]>;
  /** @internal */
  backUp: LocalNode["backUp"];
  /** @internal */
  space: LocalNode["space"];
  /** Set by a server: the members that refuse its connections, and why. @internal */
  refusals?: () => ReadonlyMap<number, string>;
  integrity: DataIntegrity | undefined;
  /** A due lease is renewed instead of expired if one of these returns true for it. @internal */
  readonly standbyChecks: ((lease: { readonly id: number; readonly ttlMs: number }) => boolean)[] =
    [];
  /** How often one of `standbyChecks` has kept a lease. @internal */
  standbyRenewals = 0;
  /** @internal */
  readonly waiting: WaitingExchanges;
  /** @internal */
  readonly deferred: DeferredRenewals;
  /** @internal */
  readonly turns: TurnQueue;
  /** Created by the first request of a channel. @internal */
  channels: NodeChannels | undefined;
  readonly #historySpan: HistorySpan;
  readonly #intake: KvIntake;
  readonly #releases: EarlyReleases;
  readonly #urgent: UrgentExpiry;
  readonly #expiry: ExpiryGate;
  readonly #lanes = new WeakMap<object, WriteLane>();
  readonly #maintenanceSlab = new Slab();
  readonly #watches: WatchHub;
  readonly #startedMs: number;
  readonly #guard: AuthGuard | undefined;
  #sharedLimits: SharedLimits | undefined;

  /**
   * `driver` must have been started with `store` and `kvStamps(store)`. `features` checks the other
   * members' versions, and by default assumes that they match this node's. `guard` protects a
   * member that has no cluster secret.
   */
  constructor(
    driver: Driver<WriteOutcome>,
    store: KvStateMachine,
    features: FeatureGate = openGate,
    watchBounds: WatchBounds = WATCH_DEFAULTS,
    guard?: AuthGuard,
  ) {
    invariant(driver.time.follows, "the driver of a key-value store must be started with kvStamps");
    this.driver = driver;
    this.store = store;
    this.#guard = guard;
    this.#startedMs = driver.time.clock.nowMs();
    this.#intake = new KvIntake(driver, store, features);
    this.#releases = new EarlyReleases(driver, store);
    this.deferred = new DeferredRenewals(driver, store);
    this.#urgent = this.#startMaintenance();
    const checkLeads = () => this.#intake.checkLeads();
    this.#expiry = new ExpiryGate({ driver, store, urgent: this.#urgent, checkLeads });
    this.#historySpan = new HistorySpan(store, driver.time.clock);
    driver.ticks.subscribe(() => this.#historySpan.tick());
    this.#watches = new WatchHub({
      source: store,
      clock: driver.time.clock,
      options: watchBounds,
      keyBytesMax: store.limits.keyBytesMax,
      failure: () => driver.failure && notServing(driver.failure),
      holdFiles: () => store.paged.forest.space.pin.hold(),
    });
    this.waiting = this.#startWaiting();
    this.turns = new TurnQueue(driver.time.clock, driver.options.requestTimeoutMs);
    void driver.closed.then(() => this.turns.clear());
    store.onAuthChanged = () => {
      this.#watches.reviewReaders();
      this.channels?.hub.reviewAccess();
      guard?.review();
    };
    this.auth = new StoreAuth({
      store,
      propose: (command, options) => this.#changeAuth(command, options),
    });
    driver.ticks.subscribe(() => this.#watches.review(driver.silence.leaderMs));
    void driver.closed.then((failure) => this.#watches.close(notServing(failure)));
    this.membership = {
      get configuration() {
        return driver.configuration;
      },
      subscribe: (listener) => driver.subscribeMembership(listener),
      change: (change, options) => driver.changeMembership(change, options),
    };
  }

  /** The age of the oldest readable revision, counted from this node's start at most. */
  get historyAgeMs(): number {
    return this.#historySpan.ageMs;
  }

  #startWaiting(): WaitingExchanges {
    const { driver, store } = this;
    const leads = (): boolean => driver.leads && driver.serving;
    const waiting = new WaitingExchanges({
      store,
      clock: driver.time.clock,
      leads,
      propose: (exchange, options) =>
        this.write(encodeKvWrite(this.#maintenanceSlab, exchange), options),
    });
    const notifyWatches = store.onEvents;
    store.onEvents = (events) => {
      notifyWatches?.(events);
      if (waiting.size > 0) waiting.applied(events);
    };
    driver.ticks.subscribe(() => leads() || waiting.dismissAll());
    void driver.closed.then(() => waiting.dismissAll());
    return waiting;
  }

  #startMaintenance(): UrgentExpiry {
    const { driver, store } = this;
    const { time, counters, options } = driver;
    const load = () => ({ isOnlyMember: driver.isOnlyMember, leaseCount: store.leaseCount });
    const maintenance = new MaintenanceProposer({
      load,
      store,
      time,
      clock: time.clock,
      counters,
      leadsIn: () => (driver.leads ? driver.leader.current?.term : undefined),
      allowed: () => !driver.skipsMaintenance,
      propose: (command, stampMs) => this.#proposeMaintenance(command, stampMs),
      addRevision: () =>
        this.write(encodePut(this.#maintenanceSlab, scratchKey, new Uint8Array(0), 1)),
      deferred: this.deferred,
      historyRetentionMs: options.historyRetentionMs,
      renewal: {
        store,
        renew: (id) =>
          this.write(encodeKvWrite(this.#maintenanceSlab, { kind: "leaseKeepAlive", id })),
        isRenewedOnStandby: (lease) => {
          const isRenewed = this.standbyChecks.some((check) => check(lease));
          if (isRenewed) this.standbyRenewals++;
          return isRenewed;
        },
      },
    });
    const wallClock = new WallClockExpiry({
      load,
      store,
      clock: time.clock,
      leads: () => driver.leads,
      propose: (command) => maintenance.propose(command, time.nowMs()),
    });
    const urgent = new UrgentExpiry({
      store,
      time,
      leads: () => driver.leads,
      propose: (command) => maintenance.expire(command),
      watched: () => this.#watches.ranges(),
    });
    for (const task of [maintenance, wallClock]) {
      driver.ticks.subscribe(
        () => task.tick(),
        // A lease that damage keeps from expiring is always due, and idle ticks serve the others.
        () => (store.paged.damage?.count ? Number.POSITIVE_INFINITY : task.dueMs),
      );
    }
    driver.ticks.subscribe(() => urgent.tick());
    return urgent;
  }

  /** Whether keys are still stored well after their `expiresAt`. @internal */
  get hasExpiryBacklog(): boolean {
    return this.#urgent.hasWallBacklog;
  }

  /** Resolves when all calls accepted so far have settled. Never rejects. @internal */
  async settled(): Promise<void> {
    await this.#expiry.released();
    await this.driver.settled();
  }

  get identity(): NodeIdentity {
    return this.driver.identity;
  }

  status(): LocalNodeStatus {
    const { driver, store } = this;
    const raft = driver.status();
    return {
      nodeId: driver.identity.nodeId,
      clusterId: driver.identity.clusterId,
      role: raft.role,
      term: raft.term,
      leaderId: raft.leaderId,
      leaderReady: raft.leaderReady,
      commitIndex: raft.commitIndex,
      lastApplied: store.lastApplied,
      lastLogIndex: raft.last.index,
      configuration: raft.configuration,
      configurationVersion: driver.configuration.logId.index,
      revision: store.revision,
      logBytes: driver.logBytes,
      keys: store.keys,
      snapshotBytes: driver.savedBytes,
      leases: store.leaseCount,
      watches: this.#watches.metrics().watches,
      uptimeMs: driver.time.clock.nowMs() - this.#startedMs,
      peers: raft.peers,
      authEnabled: store.auth.enabled,
      lacksClusterSecret: this.#guard?.lacksClusterSecret ?? false,
      limitWarnings: this.limitWarnings,
      ...(this.backupReport && { backups: this.backupReport() }),
      divergence: this.integrity?.monitor.alarm,
      ...(this.#damage !== undefined && { damage: this.#damage }),
    };
  }

  /** Anyone may ask for the status, so a store with users does not show its paths. */
  get #damage(): string | undefined {
    const { damage } = this.driver;
    if (damage === undefined || !this.store.auth.enabled) return damage;
    return "the stored data is damaged, and the node's log says where. Stop the node, and run d-engine repair on its data directory";
  }

  /** From now on, admits only writes that are within every member's limits. @internal */
  shareLimits(limits: SharedLimits): void {
    this.#sharedLimits = limits;
    limits.onChange = () => this.store.lowerLimits(limits.lower);
    limits.onChange();
  }

  /** One message for each limit that differs between members. @internal */
  get limitWarnings(): readonly string[] {
    return this.#sharedLimits?.differences ?? [];
  }

  health(): Health {
    const { state, waitsFor, condition } = this.driver;
    return judgeHealth({
      state,
      waitsFor,
      refusals: this.refusals?.(),
      damage: this.#damage,
      ...condition.facts(),
    });
  }

  get isOnlyMember(): boolean {
    return this.driver.isOnlyMember;
  }

  leaderHint(): LeaderHint | undefined {
    return this.driver.leaderHint();
  }

  write(command: Uint8Array, options?: WriteRequestOptions): Promise<WriteOutcome> {
    if (options?.origin === undefined) return this.writeWith(command, asIs, options);
    const lane = this.#lanes.get(options.origin) ?? this.#newLane(options.origin);
    return lane.write(command, asIs, options);
  }

  #newLane(origin: object): WriteLane {
    const lane = new WriteLane(this);
    this.#lanes.set(origin, lane);
    return lane;
  }

  read(
    keys: readonly Uint8Array[],
    options?: ReadRequestOptions,
  ): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#readQueued(
      (store) => {
        for (const key of keys) this.checkKey(key);
        const access = accessOf(store.auth, options?.caller);
        if (access !== undefined) {
          for (const key of keys)
            throwDenial(readDenialOf(access, spanRange({ key, rangeEnd: undefined })));
        }
        return keys.length > PART && !this.#hidesExpired(options)
          ? getAll(store, keys, valueBytesOf(options))
          : this.valuesOf(keys, options);
      },
      options,
      () => this.rangesToAwait(keys, options),
    );
  }

  scan(prefix: Uint8Array, options?: ScanRequestOptions): Promise<Scanned<KeyValue>> {
    return this.scanWith(prefix, (key, value) => ({ key, value }), options);
  }

  /** Like `scan`, but builds each entry with `take`, which must not retain its arguments. */
  scanWith<Entry>(
    givenPrefix: Uint8Array,
    take: (key: Uint8Array, value: Uint8Array) => Entry,
    options?: ScanRequestOptions,
  ): Promise<Scanned<Entry>> {
    const prefix = shortBound(givenPrefix);
    return this.#readQueued(
      (store) => {
        const access = accessOf(store.auth, options?.caller);
        if (access !== undefined)
          throwDenial(readDenialOf(access, prefixRange(keyToString(prefix))));
        return scanAll(store, { prefix, take, bytesMax: options?.bytesMax });
      },
      options,
      () => [prefixRange(keyToString(prefix))],
    );
  }

  watch(spec: WatchSpec, options?: WatchRequestOptions): LocalWatch {
    this.driver.checkServingData();
    const { caller, signal } = options ?? {};
    if (caller === undefined) return this.#watches.watch(spec, { signal });
    return this.#watches.watch(spec, { signal, check: () => this.#checkWatcher(spec, caller) });
  }

  watchMetrics(): WatchMetrics {
    return this.#watches.metrics();
  }

  /**
   * Like `write`, but resolves with the result of `finish`, and rejects on a refusal. Calls `onHeld`
   * at once if the write must wait for expired keys.
   */
  writeWith<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options?: WriteRequestOptions,
    onHeld?: OnHeld,
  ): Promise<T> {
    return this.#write(command, finish, options, this.#expiry.isActive, onHeld);
  }

  #writeLater<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions | undefined,
    onHeld: OnHeld | undefined,
  ): Promise<T> {
    const propose = (rest: WriteRequestOptions): Promise<T> =>
      this.#write(command, finish, { ...options, ...rest }, false);
    return this.#expiry.hold(command, options, propose, onHeld);
  }

  #write<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions | undefined,
    checksExpiry: boolean,
    onHeld?: OnHeld,
  ): Promise<T> {
    let proposal: ReturnType<KvIntake["admit"]>;
    try {
      proposal = this.#intake.admit(command, options?.caller);
      const waited = proposal && isWaitingExchange(command) && this.#wait(proposal, options);
      if (waited) return waited.then(finish);
      if (proposal?.admission === "renewal") {
        const renewed = this.deferred.renew(proposal.command, options);
        if (renewed !== undefined) return renewed.then(finish);
      } else if (this.deferred.isQuiet) this.deferred.end();
      if (checksExpiry && !this.#expiry.removeBefore(command))
        return this.#writeLater(command, finish, options, onHeld);
    } catch (error) {
      return Promise.reject(error);
    }
    if (proposal === undefined) {
      const finishPlain = (outcome: WriteOutcome): T => {
        if (outcome.refusal !== undefined) throw enabledMeanwhile();
        return finishApplied(finish, outcome);
      };
      // A change in flight may enable authentication, and so refuse a release that was answered.
      const mayRelease = options?.onOrdered !== undefined && !this.#intake.isAuthChanging;
      const released = mayRelease
        ? this.#releases.propose(command, finishPlain, options)
        : undefined;
      return released ?? this.driver.propose(command, finishPlain, options);
    }
    if (proposal.inTurn !== undefined) return this.#proposeInTurn(proposal, finish, options);
    return this.#proposeAndFollow(proposal, finish, options);
  }

  #proposeAndFollow<T>(
    proposal: KvProposal,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions | undefined,
  ): Promise<T> {
    const result = this.#propose(proposal, finish, options);
    if (this.waiting.size > 0) this.waiting.follow(proposal.command);
    return result;
  }

  #proposeInTurn<T>(
    proposal: KvProposal,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions | undefined,
  ): Promise<T> {
    // `finish` must see results before the next write, so a response that may be held has none.
    let finished: { readonly result: T } | undefined;
    const finishSucceeded = (outcome: WriteOutcome): WriteOutcome => {
      if (!outcome.succeeded) return { ...outcome, detail: FAILED };
      finished = { result: finish(outcome) };
      return outcome;
    };
    const propose = (substitute?: WriteCommand): Promise<WriteOutcome> => {
      if (substitute === undefined)
        return this.#proposeAndFollow(proposal, finishSucceeded, options);
      const command = encodeWriteCommand(this.#maintenanceSlab, substitute);
      return this.#write(command, finishSucceeded, options, false);
    };
    return this.turns.commit(proposal.inTurn!, options, propose, (outcome) =>
      finished === undefined ? finish(outcome) : finished.result,
    );
  }

  #wait(
    { command }: KvProposal,
    options: WriteRequestOptions | undefined,
  ): Promise<WriteOutcome> | undefined {
    const exchange = this.store.validated(command);
    if (exchange.kind !== "exchange" || exchange.waitMs === 0) return undefined;
    options?.signal?.throwIfAborted();
    return this.waiting.add(exchange, options);
  }

  #propose<T>(
    proposal: KvProposal,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions | undefined,
  ): Promise<T> {
    const { admission } = proposal;
    const finishAdmitted = (outcome: WriteOutcome): T => {
      this.#throwRefusal(outcome);
      return finishApplied(finish, outcome);
    };
    const bounds = {
      timeoutMs: options?.timeoutMs,
      isDefaultTimeout: options?.isDefaultTimeout,
      signal: options?.signal,
      admission,
    };
    return this.driver.propose(proposal.command, finishAdmitted, bounds);
  }

  /**
   * Runs a query (`d_engine.kv.v1.Query`, encoded or not) at the requested consistency level. Byte
   * arrays in the result are views into the store.
   *
   * @throws EngineError `COMPACTED`, `INVALID_REQUEST`, or any error of `read`
   */
  query(query: Uint8Array | KvQuery, options?: QueryRequestOptions): Promise<KvQueryResult> {
    let decoded: KvQuery;
    try {
      decoded = query instanceof Uint8Array ? decodedQuery(query) : query;
    } catch (error) {
      return Promise.reject(error);
    }
    const payload = channelPayloadIn(decoded);
    if (payload !== undefined) {
      const { driver, store } = this;
      this.channels ??= new NodeChannels({
        driver,
        store,
        checkLeads: () => this.#intake.checkLeads(),
      });
      return this.channels.serve(payload, options);
    }
    if (decoded.kind === "range") decoded = shortSpan(decoded);
    const bytesMax = options?.bytesMax ?? queryBytesDefault;
    const { time } = this.driver;
    return this.#readQueued(
      (store) => {
        const access = accessOf(store.auth, options?.caller);
        if (access !== undefined) throwDenial(store.queryDenialOf(decoded, access));
        const answer = store.queryInParts(decoded, bytesMax, time.nowMs());
        if (!("kind" in answer)) return new LongRead(answer, () => store.holdViews());
        const deadlineMs = answer.kind === "lease" ? this.deferred.deadlineOf(answer) : undefined;
        if (deadlineMs === undefined) return answer;
        return { ...answer, remainingMs: Math.max(0, deadlineMs - time.nowMs()) };
      },
      options,
      () => this.#rangesOf(decoded),
    );
  }

  #rangesOf(query: KvQuery): KeyRange[] {
    if (query.kind === "leaseTimeToLive")
      return query.keys ? this.#releases.rangesOf(query.id) : [];
    // A past revision shows the keys that it had, whether or not they have expired since.
    return query.kind === "range" && query.revision === 0 ? [spanRange(query)] : [];
  }

  /**
   * Calls `serve` once the store satisfies the requested consistency level and `ranges` have no
   * expired or released keys, and resolves with its result. Unless it must wait for such a key, an `eventual`
   * read is served before this method returns.
   */
  readWith<T>(
    serve: (store: KvStateMachine) => T,
    options?: ReadRequestOptions,
    ranges?: Ranges,
  ): Promise<T> {
    return this.driver.read(() => this.#serve(serve, options, ranges), options);
  }

  /** Like `readWith`, but queued, so that a burst of reads cannot block the event loop. */
  #readQueued<T>(
    serve: (store: KvStateMachine) => T | LongRead<T>,
    options: ReadRequestOptions | undefined,
    ranges: Ranges,
  ): Promise<T> {
    return this.driver.readInTurn(() => this.#serve(serve, options, ranges), options);
  }

  #serve<T>(
    serve: (store: KvStateMachine) => T | LongRead<T>,
    options: ReadRequestOptions | undefined,
    ranges: Ranges | undefined,
  ): T | LongRead<T> {
    const { store, driver } = this;
    const hasReleases = this.#releases.pending.size > 0;
    if (ranges === undefined || !(hasReleases || this.#expiry.isActive)) return serve(store);
    const overdue = this.#expiry.overdueIn(ranges, this.isEventual(options));
    const releases = hasReleases ? this.#releases.within(ranges) : [];
    if (releases.length === 0 && overdue.length === 0) return serve(store);
    const deadline = new CallDeadline(driver, options);
    const readLater = async (): Promise<T> => {
      if (releases.length > 0) await this.#releases.settled(releases, deadline);
      await this.#expiry.removed(ranges, overdue, deadline);
      return await driver.readInTurn(() => serve(store), { ...options, ...deadline.rest });
    };
    // The driver may discard this result, so nothing starts until the read's promise adopts it.
    // biome-ignore lint/suspicious/noThenProperty: a deliberately lazy promise
    const lazy: PromiseLike<T> = { then: (resolve, reject) => readLater().then(resolve, reject) };
    return lazy as T;
  }

  /**
   * Returns the value of `key` (one character per byte) unless it has expired. Only for `eventual`
   * reads, which must work without a leader and so cannot wait for the key's removal.
   */
  unexpiredValue(key: string): Uint8Array | undefined {
    return this.hasExpired(key) ? undefined : this.store.getByString(key);
  }

  /** Whether `key` (one character per byte) is still stored although its `expiresAt` has passed. */
  hasExpired(key: string): boolean {
    if (!this.store.mayHaveWallDeadlines) return false;
    const ranges = () => [{ from: key, to: key + lowestByte }];
    return this.store.mayShowOverdue(ranges, this.driver.time.clock.wallMs());
  }

  /** Whether a read of `key` (one character per byte) must wait for the release of a lock. @internal */
  isBeingReleased(key: string): boolean {
    const { pending } = this.#releases;
    return pending.size > 0 && pending.has(key);
  }

  /** Reads the values of `keys`. Use `rangesToAwait` for the ranges of the read. */
  valuesOf(
    keys: readonly Uint8Array[],
    options: ReadRequestOptions | undefined,
  ): (Uint8Array | undefined)[] {
    const { store } = this;
    const hides = this.#hidesExpired(options);
    const bytesMax = options?.answerBytesMax;
    if (!hides && (bytesMax === undefined || keys.length === 1)) return store.getMulti(keys);
    const size = valueBytesOf(options);
    return keys.map((key) => {
      const value = hides ? this.unexpiredValue(keyToString(key)) : store.get(key);
      if (value !== undefined) size.add(key, value);
      return value;
    });
  }

  #hidesExpired(options: ReadRequestOptions | undefined): boolean {
    return this.store.mayHaveWallDeadlines && this.isEventual(options);
  }

  /** Returns the ranges that a read of `keys` must find free of expired and released keys. */
  rangesToAwait(keys: readonly Uint8Array[], options: ReadRequestOptions | undefined): KeyRange[] {
    const ranges = keys.map((key) => spanRange({ key, rangeEnd: undefined }));
    if (!this.isEventual(options)) return ranges;
    return ranges.filter(({ from }) => this.isBeingReleased(from));
  }

  isEventual(options: ReadRequestOptions | undefined): boolean {
    return (options?.consistency ?? this.driver.options.defaultConsistency) === "eventual";
  }

  /** Throws `INVALID_REQUEST` if the key is empty or too long. */
  checkKey(key: Uint8Array): void {
    const { keyBytesMax } = this.store.limits;
    if (key.length > 0 && key.length <= keyBytesMax) return;
    const message = `a key must be 1 to ${keyBytesMax} bytes long (keyBytesMax), got ${key.length}`;
    throw new EngineError("INVALID_REQUEST", message);
  }

  /** Compaction can wait for free disk space, but lease expiry cannot (rule: disk-full). */
  #proposeMaintenance(command: MaintenanceCommand, stampMs: number): Promise<void> {
    this.deferred.end();
    const bytes = encodeKvWrite(this.#maintenanceSlab, command);
    if (command.kind === "compact") {
      this.store.prepareCompaction(command.revision);
      const { enabled } = this.store.auth;
      const named = enabled ? withIdentity(this.#maintenanceSlab, bytes, LOCAL_IDENTITY) : bytes;
      return this.driver.proposeSystem(named);
    }
    return this.driver.proposeSystem(appendStamp(this.#maintenanceSlab, bytes, stampMs), "upkeep");
  }

  #changeAuth(command: Uint8Array, options: WriteRequestOptions): Promise<unknown> {
    let proposal: KvProposal;
    try {
      proposal = this.#intake.admitAuth(command, options.caller);
    } catch (error) {
      return Promise.reject(error);
    }
    this.deferred.end();
    return this.#intake.duringAuthChange(this.#propose(proposal, asIs, options));
  }

  /** Throws if the caller may not, or may no longer, read the watched keys. */
  #checkWatcher(spec: WatchSpec, caller: Caller): void {
    const access = accessOf(this.store.auth, caller);
    if (access !== undefined) throwDenial(readDenialOf(access, spanRange(shortSpan(spec))));
  }

  #throwRefusal({ refusal }: WriteOutcome): void {
    if (refusal === undefined) return;
    const { code, message } = refusal;
    const { retryAfterMs } = this.driver.options;
    throw new EngineError(code, message, code === "RATE_LIMITED" ? { retryAfterMs } : {});
  }
}

/** Default size limit of a query result, chosen so that the result fits in any of our messages. */
const queryBytesDefault = 2 * 1024 * 1024;

function valueBytesOf(options: ReadRequestOptions | undefined): AnswerBytes {
  return new AnswerBytes(options?.answerBytesMax ?? Infinity, "request fewer keys at a time");
}

function decodedQuery(bytes: Uint8Array): KvQuery {
  try {
    return decodeKvQuery(bytes);
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const message = `the query cannot be decoded: ${cause.message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

/** The error for a write that was proposed before authentication was enabled but applied after. */
function enabledMeanwhile(): EngineError {
  const message = "authentication was enabled during this write; it had no effect";
  return new EngineError("PROPOSE_FAILED", message);
}

/** `finish` may read pages. If that fails, the write has been applied all the same. */
function finishApplied<T>(finish: (outcome: WriteOutcome) => T, outcome: WriteOutcome): T {
  try {
    return finish(outcome);
  } catch (error) {
    if (error instanceof DamagedPage) {
      const message = `the write was applied, but its result cannot be read: ${error.message}`;
      throw new EngineError("OUTCOME_UNKNOWN", message, { cause: error });
    }
    throw isUnreadableState(error) ? stoppedWhileProposed(error) : error;
  }
}

/** A key that a full disk accepts. `d-engine compact` uses it too. */
const scratchKey = stringToKey("_coordination/compact");

function asIs(outcome: WriteOutcome): WriteOutcome {
  return outcome;
}
