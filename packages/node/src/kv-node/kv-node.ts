import type { KeyValue } from "@d-engine/client";
import {
  appendStamp,
  CodecError,
  decodeKvQuery,
  encodeKvWrite,
  type KvQuery,
  type KvQueryResult,
  keyToString,
  Slab,
  withIdentity,
} from "@d-engine/codec";
import { EngineError, invariant, type LeaderHint, type NodeIdentity } from "@d-engine/core";
import {
  type KvStateMachine,
  prefixRange,
  readDenialOf,
  shortBound,
  shortSpan,
  spanRange,
  type WriteOutcome,
} from "@d-engine/kv";
import { type Health, judgeHealth } from "../driver/condition/health.js";
import type { Driver } from "../driver/driver.js";
import { notServing } from "../driver/driver-errors.js";
import { LongRead } from "../driver/reads/pending-read.js";
import type { LocalWatch, WatchSpec } from "../watch/local-watch.js";
import { WATCH_DEFAULTS, type WatchBounds } from "../watch/watch-bounds.js";
import { WatchHub, type WatchMetrics } from "../watch/watch-hub.js";
import { accessOf, type Caller, LOCAL_IDENTITY, throwDenial } from "./caller.js";
import { AUTH_LEVEL, type FeatureGate, KV_COMMANDS_LEVEL, openGate } from "./feature-gate.js";
import { KvIntake, type KvProposal } from "./kv-intake.js";
import type {
  LocalMembership,
  LocalNode,
  LocalNodeStatus,
  QueryRequestOptions,
  ReadRequestOptions,
  ScanRequestOptions,
  WatchRequestOptions,
  WriteRequestOptions,
} from "./local-node.js";
import { type Scanned, scanAll } from "./long-answers.js";
import { MaintenanceProposer } from "./maintenance-proposer.js";
import { type NodeAuth, StoreAuth } from "./node-auth.js";
import type { UpkeepCommand } from "./timed-store.js";

/** The part of `MemberGuard` that follows the state of authentication. */
export interface AuthGuard {
  readonly lacksClusterSecret: boolean;
  /** Called when authentication is enabled or disabled. */
  review(): void;
}

/** The key-value operations of one node: a driver, the store that it feeds and keeps, its watches. */
export class KvNode implements LocalNode {
  readonly driver: Driver<WriteOutcome>;
  readonly store: KvStateMachine;
  readonly membership: LocalMembership;
  readonly auth: NodeAuth;
  readonly #intake: KvIntake;
  readonly #upkeep = new Slab();
  readonly #watches: WatchHub;
  readonly #startedMs: number;
  readonly #guard: AuthGuard | undefined;

  /**
   * The driver was started over the store, and with its stamps (`kvStamps`). `features` knows the
   * versions of the other members; without it they are taken to be of this one's. `guard` is that of a
   * member without a cluster secret.
   */
  constructor(
    driver: Driver<WriteOutcome>,
    store: KvStateMachine,
    features: FeatureGate = openGate,
    watchBounds: WatchBounds = WATCH_DEFAULTS,
    guard?: AuthGuard,
  ) {
    invariant(driver.time.follows, "a driver of a key-value store needs its stamps");
    this.driver = driver;
    this.store = store;
    this.#guard = guard;
    this.#startedMs = driver.time.clock.nowMs();
    this.#intake = new KvIntake(driver, store, features);
    const keeper = new MaintenanceProposer({
      store,
      time: driver.time,
      clock: driver.time.clock,
      counters: driver.counters,
      leadsIn: () => (driver.leads ? driver.leader.current?.term : undefined),
      allowed: () => {
        if (driver.skipsMaintenance) return false;
        const level = store.auth.enabled ? AUTH_LEVEL : KV_COMMANDS_LEVEL;
        return features.refusal(level) === undefined;
      },
      propose: (command, stampMs) => this.#keep(command, stampMs),
      historyRetentionMs: driver.options.historyRetentionMs,
    });
    driver.ticks.subscribe(
      () => keeper.tick(),
      () => keeper.dueMs,
    );
    this.#watches = new WatchHub({
      source: store,
      clock: driver.time.clock,
      options: watchBounds,
      keyBytesMax: store.limits.keyBytesMax,
    });
    store.onAuthChanged = () => {
      this.#watches.reviewReaders();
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
      snapshotBytes: driver.newestSnapshot?.bytes ?? 0,
      leases: store.leaseCount,
      watches: this.#watches.metrics().watches,
      uptimeMs: driver.time.clock.nowMs() - this.#startedMs,
      peers: raft.peers,
      authEnabled: store.auth.enabled,
      lacksClusterSecret: this.#guard?.lacksClusterSecret ?? false,
    };
  }

  health(): Health {
    const { state, waitsFor, condition } = this.driver;
    return judgeHealth({ state, waitsFor, ...condition.facts() });
  }

  /** Whether the cluster has no other member to ask. */
  get isOnlyMember(): boolean {
    return this.driver.isOnlyMember;
  }

  leaderHint(): LeaderHint | undefined {
    return this.driver.leaderHint();
  }

  write(command: Uint8Array, options?: WriteRequestOptions): Promise<WriteOutcome> {
    return this.writeWith(command, asIs, options);
  }

  read(
    keys: readonly Uint8Array[],
    options?: ReadRequestOptions,
  ): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#readInTurn((store) => {
      for (const key of keys) this.checkKey(key);
      const access = accessOf(store.auth, options?.caller);
      if (access !== undefined) {
        for (const key of keys)
          throwDenial(readDenialOf(access, spanRange({ key, rangeEnd: undefined })));
      }
      return store.getMulti(keys);
    }, options);
  }

  scan(prefix: Uint8Array, options?: ScanRequestOptions): Promise<Scanned<KeyValue>> {
    return this.scanWith(prefix, (key, value) => ({ key, value }), options);
  }

  /** The same with entries as `take` makes them, from views of the state, which it may not keep. */
  scanWith<Entry>(
    givenPrefix: Uint8Array,
    take: (key: Uint8Array, value: Uint8Array) => Entry,
    options?: ScanRequestOptions,
  ): Promise<Scanned<Entry>> {
    const prefix = shortBound(givenPrefix);
    return this.#readInTurn((store) => {
      const access = accessOf(store.auth, options?.caller);
      if (access !== undefined) throwDenial(readDenialOf(access, prefixRange(keyToString(prefix))));
      return scanAll(store, { prefix, take, bytesMax: options?.bytesMax });
    }, options);
  }

  watch(spec: WatchSpec, options?: WatchRequestOptions): LocalWatch {
    this.driver.checkServing();
    const { caller, signal } = options ?? {};
    if (caller === undefined) return this.#watches.watch(spec, { signal });
    return this.#watches.watch(spec, { signal, check: () => this.#checkWatcher(spec, caller) });
  }

  watchMetrics(): WatchMetrics {
    return this.#watches.metrics();
  }

  /**
   * Like `write`, resolving with what `finish` makes of the outcome. What was refused when it was
   * applied rejects with that refusal, here for all callers.
   */
  writeWith<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options?: WriteRequestOptions,
  ): Promise<T> {
    let proposal: ReturnType<KvIntake["admit"]>;
    try {
      proposal = this.#intake.admit(command, options?.caller);
    } catch (error) {
      return Promise.reject(error);
    }
    if (proposal === undefined) {
      const finishPlain = (outcome: WriteOutcome): T => {
        if (outcome.refusal !== undefined) throw enabledMeanwhile();
        return finish(outcome);
      };
      return this.driver.propose(command, finishPlain, options);
    }
    return this.#propose(proposal, finish, options);
  }

  #propose<T>(
    proposal: KvProposal,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions | undefined,
  ): Promise<T> {
    const { admission } = proposal;
    const finishAdmitted = (outcome: WriteOutcome): T => {
      this.#throwRefusal(outcome);
      return finish(outcome);
    };
    return this.driver.propose(proposal.command, finishAdmitted, { ...options, admission });
  }

  /**
   * Answers a query (`d_engine.kv.v1.Query`, encoded or not) from a state as fresh as asked. Bytes
   * of the answer are views of the state.
   *
   * @throws EngineError `COMPACTED`, `INVALID_REQUEST`, and as `read`
   */
  query(query: Uint8Array | KvQuery, options?: QueryRequestOptions): Promise<KvQueryResult> {
    let decoded: KvQuery;
    try {
      decoded = query instanceof Uint8Array ? decodedQuery(query) : query;
    } catch (error) {
      return Promise.reject(error);
    }
    if (decoded.kind === "range") decoded = shortSpan(decoded);
    const bytesMax = options?.bytesMax ?? queryBytesDefault;
    const { time } = this.driver;
    return this.#readInTurn((store) => {
      const access = accessOf(store.auth, options?.caller);
      if (access !== undefined) throwDenial(store.queryDenialOf(decoded, access));
      const answer = store.queryInParts(decoded, bytesMax, time.nowMs());
      return "kind" in answer ? answer : new LongRead(answer);
    }, options);
  }

  /**
   * Calls `serve` once, when the store is as fresh as asked; resolves with its value. An `eventual`
   * read is served before this returns.
   */
  readWith<T>(serve: (store: KvStateMachine) => T, options?: ReadRequestOptions): Promise<T> {
    return this.driver.read(() => serve(this.store), options);
  }

  /** The same when the event loop has time for it: many that ask at once must not keep it busy. */
  #readInTurn<T>(
    serve: (store: KvStateMachine) => T | LongRead<T>,
    options: ReadRequestOptions | undefined,
  ): Promise<T> {
    return this.driver.readInTurn(() => serve(this.store), options);
  }

  /** Throws `INVALID_REQUEST` for what can not be a key of this store. */
  checkKey(key: Uint8Array): void {
    const { keyBytesMax } = this.store.limits;
    if (key.length > 0 && key.length <= keyBytesMax) return;
    const message = `a key has 1 to ${keyBytesMax} bytes (keyBytesMax), got ${key.length}`;
    throw new EngineError("INVALID_REQUEST", message);
  }

  /** Compaction can wait for room on the disk, the end of leases can not (rule R10). */
  #keep(command: UpkeepCommand, stampMs: number): Promise<void> {
    const bytes = encodeKvWrite(this.#upkeep, command);
    if (command.kind === "compact") {
      const { enabled } = this.store.auth;
      const named = enabled ? withIdentity(this.#upkeep, bytes, LOCAL_IDENTITY) : bytes;
      return this.driver.proposeSystem(named);
    }
    return this.driver.proposeSystem(appendStamp(this.#upkeep, bytes, stampMs), "upkeep");
  }

  #changeAuth(command: Uint8Array, options: WriteRequestOptions): Promise<unknown> {
    let proposal: KvProposal;
    try {
      proposal = this.#intake.admitAuth(command, options.caller);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#propose(proposal, asIs, options);
  }

  /** Throws when the keys of a watch are not (any more) to be read by whoever watches. */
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

/** An answer of this size fits into every message of ours. */
const queryBytesDefault = 2 * 1024 * 1024;

function decodedQuery(bytes: Uint8Array): KvQuery {
  try {
    return decodeKvQuery(bytes);
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    const message = `the query cannot be decoded: ${cause.message}`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

/** Proposed while authentication was off, and applied behind the change that enabled it. */
function enabledMeanwhile(): EngineError {
  const message = "authentication was enabled during this write; it had no effect";
  return new EngineError("PROPOSE_FAILED", message);
}

function asIs(outcome: WriteOutcome): WriteOutcome {
  return outcome;
}
