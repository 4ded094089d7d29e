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
  /** For calls that state no time of their own, in milliseconds. */
  readonly timeoutMs: number;
  /** Makes a client of the other members; called once, when the first call needs it. */
  readonly connectPeers: () => EncodingClient;
}

/**
 * The client of an engine that is one of several: what this node can serve it serves, at once and
 * in memory; what only the leader can do goes there, whichever node that is by then. Servers never
 * forward, so that a call takes one hop at most and cannot go in circles.
 */
export class ForwardingClient extends EncodingClient {
  protected readonly clock: Clock;
  readonly #setup: ForwardingClientSetup;
  readonly #local: EmbeddedClient;
  readonly #copies = new Slab();
  #remote: EncodingClient | undefined;
  #closed = false;

  constructor(setup: ForwardingClientSetup) {
    super();
    this.#setup = setup;
    this.#local = setup.local;
    this.clock = setup.clock;
  }

  /**
   * A node that leads tries here, and sends on what surely had no effect here (C2): leadership may
   * end at any moment. One that does not lead would only refuse.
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
      // What no node takes is not worth a hop. What only the leader stamps can only be judged there.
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
    // The shortest way, as it is the most frequent one: nothing of the call has to be kept.
    if ((level === "eventual" || level === "lease") && !isBounded(options)) {
      const answer = this.#local.getAtOnce(key, level);
      if (answer !== undefined) return answer;
    }
    if (this.#servesAlone(options)) return this.#local.get(key, options);
    const owned = this.#own(key);
    return this.#read(options, (client, rest) => client.get(owned, rest));
  }

  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    if (this.#servesAlone(options)) return this.#local.getMulti(keys, options);
    // What is no array is refused by the client that is called.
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

  /** What this node applies, whatever its role: no other node is asked. */
  watch(selection: KeySelection, options?: WatchOptions): Watch {
    return this.#local.watch(selection, options);
  }

  /**
   * The value of `key` as this node has applied it, at once: an `eventual` read without a promise.
   * Throws `EngineError` `CLOSED` when the engine does not serve.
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
    await this.#remote?.close();
  }

  /** The common case of a single node, and the fast one: nobody else could be asked. */
  get #leadsAlone(): boolean {
    return this.#setup.node.isOnlyMember;
  }

  /**
   * Bytes that stay as they are while a call is under way. What is no array cannot change, or is
   * refused by the call itself.
   */
  #own(bytes: Bytes): Bytes {
    // Not `slice`: of a Buffer that is a view, which the caller may still write to.
    return bytes instanceof Uint8Array ? this.#copies.copy(bytes) : bytes;
  }

  /** Whether a read ends here whatever comes of it: the state of this node is all that it asks for. */
  #servesAlone(options: ReadOptions | undefined): boolean {
    return this.#levelOf(options) === "eventual" || this.#leadsAlone;
  }

  #levelOf(options: ReadOptions | undefined): Consistency {
    return options?.consistency ?? this.#setup.node.driver.options.defaultConsistency;
  }

  /** Any node serves a linearizable read; a lease is the leader's alone. */
  #read<T>(options: ReadOptions | undefined, call: Call<T>): Promise<T> {
    if (this.#levelOf(options) === "lease") return this.#atLeader(options, call);
    return this.#here(options, call);
  }

  /** Calls the leader, which is here or elsewhere. */
  #atLeader<T>(options: CallOptions | undefined, call: Call<T>): Promise<T> {
    const { driver } = this.#setup.node;
    // A client or a node that ended says so itself.
    if (driver.leads || this.#closed || !driver.serving) return this.#here(options, call);
    const { timeoutMs } = this.#setup;
    return call(this.#others, { ...options, timeoutMs: options?.timeoutMs ?? timeoutMs });
  }

  /**
   * Calls this node, and the leader when that turns out to be another. Only what surely had no effect
   * here is sent on (C2), within the time that the caller gave.
   */
  #here<T>(options: CallOptions | undefined, call: Call<T>): Promise<T> {
    const { clock, timeoutMs } = this.#setup;
    const deadlineMs = clock.nowMs() + (options?.timeoutMs ?? timeoutMs);
    return call(this.#local, options).then(undefined, (error: unknown) => {
      if (this.#closed || !mayBeForwarded(error)) throw error;
      const remainingMs = deadlineMs - clock.nowMs();
      if (remainingMs < 1) throw error;
      return call(this.#others, { ...options, timeoutMs: remainingMs });
    });
  }

  get #others(): EncodingClient {
    this.#remote ??= this.#setup.connectPeers();
    return this.#remote;
  }
}

type Call<T> = (client: EncodingClient, options: CallOptions | undefined) => Promise<T>;

/** Whether a call surely had no effect here, and may have one at another node (C2). */
export function mayBeForwarded(error: unknown): error is EngineError {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  const { code } = error;
  return code === "NOT_LEADER" || code === "LEADER_CHANGED" || code === "CLUSTER_UNAVAILABLE";
}

function isBounded(options: CallOptions | undefined): boolean {
  return options?.signal !== undefined || options?.timeoutMs !== undefined;
}
