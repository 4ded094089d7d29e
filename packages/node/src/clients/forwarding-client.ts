import type {
  Bytes,
  CallOptions,
  ClientSession,
  Consistency,
  KeySelection,
  MemberInfo,
  MembershipSnapshot,
  ReadOptions,
  ScanResult,
  SessionOptions,
  Watch,
  WatchMembershipOptions,
  WatchOptions,
} from "@d-engine/client";
import {
  CLIENT_CALLS,
  EncodingClient,
  type KvWriteOutcome,
  openSession,
} from "@d-engine/client/internal";
import { type KvQuery, type KvQueryResult, Slab } from "@d-engine/codec";
import { type Clock, type EngineError, isEngineError, type NodeId } from "@d-engine/core";
import type { KvNode } from "../kv-node/kv-node.js";
import type { EmbeddedClient } from "./embedded-client.js";

export interface ForwardingClientSetup {
  readonly node: KvNode;
  readonly local: EmbeddedClient;
  readonly clock: Clock;
  /** Timeout for calls that do not set their own. */
  readonly timeoutMs: number;
  /** Creates a client for the other members. Called once, on first use. */
  readonly connectPeers: () => EncodingClient;
  /** Whether other clients use the same client for the other members, so that it must stay open. */
  readonly sharesPeers?: boolean;
}

/**
 * Client for an engine in a multi-node cluster. It serves calls in memory where the local node can,
 * and forwards the rest to the current leader. d-engine's own gRPC services never forward, so a
 * call takes at most one hop and cannot loop.
 */
export class ForwardingClient extends EncodingClient {
  protected readonly clock: Clock;
  readonly #setup: ForwardingClientSetup;
  readonly #local: EmbeddedClient;
  readonly #copies = new Slab();
  #remote: EncodingClient | undefined;
  #forwarded: Set<Promise<unknown>> | undefined;
  #closed = false;

  constructor(setup: ForwardingClientSetup) {
    super();
    this.#setup = setup;
    this.#local = setup.local;
    this.clock = setup.clock;
  }

  /**
   * A follower forwards the write. The leader tries it locally; if it has lost leadership
   * meanwhile, it forwards the write only if the attempt definitely had no effect.
   * @internal
   */
  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: CallOptions,
  ): Promise<T> {
    const { node } = this.#setup;
    if (this.#leadsAlone) return this.#local.write(command, finish, options);
    try {
      // Validate before forwarding. Commands that need a timestamp are left to the leader.
      if (!node.driver.leads && !node.store.demandsOf(command).stamp) node.store.validate(command);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#atLeader(options, (client, rest) => client.write(command, finish, rest));
  }

  override get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    try {
      CLIENT_CALLS.get(options);
    } catch (error) {
      return Promise.reject(error);
    }
    const level = this.#levelOf(options);
    // Fast path for the most common reads, which need no copy of the arguments.
    if ((level === "eventual" || level === "lease") && !hasTimeoutOrSignal(options)) {
      const answer = this.#local.getAtOnce(key, level);
      if (answer !== undefined) return answer;
    }
    if (this.#servesAlone(options)) return this.#local.get(key, options);
    const owned = this.#own(key);
    return this.#read(options, (client, rest) => client.get(owned, rest));
  }

  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    if (this.#servesAlone(options)) return this.#local.getMulti(keys, options);
    // Pass a non-array value through unchanged, so that the target client rejects it.
    const owned = Array.isArray(keys) ? keys.map((key) => this.#own(key)) : keys;
    return this.#read(options, (client, rest) => client.getMulti(owned, rest));
  }

  scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    if (this.#servesAlone(options)) return this.#local.scanPrefix(prefix, options);
    const owned = this.#own(prefix);
    return this.#read(options, (client, rest) => client.scanPrefix(owned, rest));
  }

  openSession(options?: SessionOptions): Promise<ClientSession> {
    return openSession({ client: this, clock: this.clock, sessions: this.sessions }, options);
  }

  query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    return this.#read(options, (client, rest) => client.query(query, rest));
  }

  /** Watches the changes that this node applies, in any role, without contacting other nodes. */
  watch(selection: KeySelection, options?: WatchOptions): Watch {
    return this.#local.watch(selection, options);
  }

  /**
   * Returns this node's current value for `key`, like a synchronous `eventual` read. Throws
   * `EngineError` `CLOSED` if the engine is not running.
   */
  getLocal(key: Bytes): Uint8Array | undefined {
    return this.#local.getLocal(key);
  }

  listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    return this.#local.listMembers(options);
  }

  getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    return this.#local.getLeaderId(options);
  }

  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    return this.#local.watchMembership(options);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.endLeases();
    await this.#local.close();
    if (this.#setup.sharesPeers) await Promise.allSettled(this.#forwarded ?? []);
    else await this.#remote?.close();
  }

  /** True for a single-node cluster, the common fast case, where nothing can be forwarded. */
  get #leadsAlone(): boolean {
    return this.#setup.node.isOnlyMember;
  }

  /**
   * Copies a byte array, so that the caller cannot change it while the call is in flight. Any other
   * value is either immutable or rejected by the call.
   */
  #own(bytes: Bytes): Bytes {
    // Avoid `slice`: on a Buffer it returns a view that the caller can still modify.
    return bytes instanceof Uint8Array ? this.#copies.copy(bytes) : bytes;
  }

  /** Whether the read needs only this node's state, and so is never forwarded. */
  #servesAlone(options: ReadOptions | undefined): boolean {
    return this.#levelOf(options) === "eventual" || this.#leadsAlone;
  }

  #levelOf(options: ReadOptions | undefined): Consistency {
    return options?.consistency ?? this.#setup.node.driver.options.defaultConsistency;
  }

  /** Any node can serve a linearizable read, but only the leader can serve a lease read. */
  #read<T>(options: ReadOptions | undefined, call: Call<T>): Promise<T> {
    if (this.#levelOf(options) === "lease") return this.#atLeader(options, call);
    return this.#localFirst(options, call);
  }

  #atLeader<T>(options: CallOptions | undefined, call: Call<T>): Promise<T> {
    const { driver } = this.#setup.node;
    // If the client or node is closed, let the local call report the error.
    if (driver.leads || this.#closed || !driver.serving) return this.#localFirst(options, call);
    const { timeoutMs } = this.#setup;
    return this.#forward(call, { ...options, timeoutMs: options?.timeoutMs ?? timeoutMs });
  }

  /**
   * Runs the call locally. If it definitely had no effect and another node may be the leader,
   * forwards it with the remaining timeout.
   */
  #localFirst<T>(options: CallOptions | undefined, call: Call<T>): Promise<T> {
    const { clock, timeoutMs } = this.#setup;
    const deadlineMs = clock.nowMs() + (options?.timeoutMs ?? timeoutMs);
    return call(this.#local, options).then(undefined, (error: unknown) => {
      if (this.#closed || !mayBeForwarded(error)) throw error;
      const remainingMs = deadlineMs - clock.nowMs();
      if (remainingMs < 1) throw error;
      return this.#forward(call, { ...options, timeoutMs: remainingMs });
    });
  }

  #forward<T>(call: Call<T>, options: CallOptions): Promise<T> {
    this.#remote ??= this.#setup.connectPeers();
    const answer = call(this.#remote, options);
    if (!this.#setup.sharesPeers) return answer;
    this.#forwarded ??= new Set();
    this.#forwarded.add(answer);
    return answer.finally(() => this.#forwarded?.delete(answer));
  }
}

type Call<T> = (client: EncodingClient, options: CallOptions | undefined) => Promise<T>;

/** Whether the failed call definitely had no effect and could succeed on another node. */
export function mayBeForwarded(error: unknown): error is EngineError {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  const { code } = error;
  return code === "NOT_LEADER" || code === "LEADER_CHANGED" || code === "CLUSTER_UNAVAILABLE";
}

function hasTimeoutOrSignal(options: CallOptions | undefined): boolean {
  return options?.signal !== undefined || options?.timeoutMs !== undefined;
}
