import type {
  Bytes,
  CallOptions,
  ClientSession,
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
  Changes,
  CLIENT_CALLS,
  EncodingClient,
  type KvWriteOutcome,
  openSession,
  toBytes,
  traced,
} from "@d-engine/client/internal";
import type { KvQuery, KvQueryResult } from "@d-engine/codec";
import { type Clock, EngineError, type NodeId } from "@d-engine/core";
import { nodeClock } from "@d-engine/storage";
import { ProcessRef } from "../process-ref.js";
import type { ThreadLink } from "./thread-link.js";
import type { ThreadRequest, ThreadRequestOptions, ThreadResults } from "./thread-messages.js";
import { ThreadWatch } from "./thread-watch.js";

/**
 * The client of an engine that runs in another thread of this process. It behaves like a
 * same-thread client, forwarding calls to the engine's own client.
 */
export class ThreadClient extends EncodingClient {
  protected readonly clock: Clock = nodeClock;
  readonly #link: ThreadLink;
  readonly #watches = new Set<ThreadWatch>();
  readonly #processRef = new ProcessRef();
  readonly #closing = new AbortController();
  #calls = 0;
  #idle: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor(link: ThreadLink) {
    super();
    this.#link = link;
  }

  /** @internal */
  async write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options?: CallOptions,
  ): Promise<T> {
    return finish(await this.#call({ kind: "write", command }, options));
  }

  /** Serves `eventual` and `lease` reads from this thread's copy when that is safe. */
  override get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined> {
    if (this.#closed === undefined && hasTimeLeft(options)) {
      try {
        CLIENT_CALLS.get(options);
        const answer = this.#link.readLocally(key, options?.consistency);
        if (answer !== undefined) return answer;
      } catch (error) {
        return Promise.reject(error);
      }
    }
    return super.get(key, options);
  }

  async getMulti(
    keys: readonly Bytes[],
    options?: ReadOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    CLIENT_CALLS.keys({ keys });
    CLIENT_CALLS.getMulti(options);
    const wanted = keys.map((key) => toBytes(key, "key"));
    return await traced(this.#call({ kind: "read", keys: wanted }, options), options);
  }

  async scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult> {
    CLIENT_CALLS.scanPrefix(options);
    return await traced(
      this.#call({ kind: "scan", prefix: toBytes(prefix, "prefix") }, options),
      options,
    );
  }

  query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult> {
    return this.#call({ kind: "query", query }, options);
  }

  openSession(options?: SessionOptions): Promise<ClientSession> {
    return openSession({ client: this, clock: this.clock, sessions: this.sessions }, options);
  }

  /** Watches changes that the local node applies, in any role. Fetches batches on demand. */
  watch(selection: KeySelection, options: WatchOptions = {}): Watch {
    if (this.#closed !== undefined) throw closedError();
    CLIENT_CALLS.watch(options);
    const onEnd = (ended: ThreadWatch): boolean => this.#watches.delete(ended);
    const watch = new ThreadWatch({ link: this.#link, onEnd }, selection, options);
    this.#watches.add(watch);
    return watch;
  }

  async listMembers(options?: CallOptions): Promise<readonly MemberInfo[]> {
    CLIENT_CALLS.listMembers(options);
    return await this.#call({ kind: "members" }, options);
  }

  async getLeaderId(options?: CallOptions): Promise<NodeId | undefined> {
    CLIENT_CALLS.getLeaderId(options);
    return await this.#call({ kind: "leaderId" }, options);
  }

  watchMembership(
    options: WatchMembershipOptions = {},
  ): AsyncIterableIterator<MembershipSnapshot, undefined> {
    if (this.#closed !== undefined) throw closedError();
    CLIENT_CALLS.watchMembership(options);
    return new Changes(
      this.#link.statusSource(({ membership }) => membership),
      {
        signal: options.signal,
        closing: this.#closing.signal,
        keepAlive: this.#processRef,
      },
    );
  }

  close(): Promise<void> {
    this.#closed ??= new Promise((resolve) => {
      this.#idle = resolve;
      if (this.#calls === 0) resolve();
    });
    this.#closing.abort();
    for (const watch of [...this.#watches]) watch.close();
    this.endLeases();
    return this.#closed;
  }

  async #call<Request extends ThreadRequest>(
    request: Request,
    options: ReadOptions = {},
  ): Promise<ThreadResults[Request["kind"]]> {
    if (this.#closed !== undefined) throw closedError();
    this.#calls += 1;
    try {
      return await this.#link.call(request, { ...callOptionsOf(options), signal: options.signal });
    } finally {
      this.#calls -= 1;
      if (this.#calls === 0) this.#idle?.();
    }
  }
}

/** Whether the call has neither been aborted nor timed out. The engine rejects invalid timeouts. */
function hasTimeLeft({ signal, timeoutMs = 1 }: ReadOptions = {}): boolean {
  return signal?.aborted !== true && timeoutMs > 0;
}

/** Copies only the timeout and consistency level, and omits put-specific options. */
function callOptionsOf({ timeoutMs, consistency }: ReadOptions): ThreadRequestOptions {
  return {
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(consistency === undefined ? {} : { consistency }),
  };
}

function closedError(): EngineError {
  return new EngineError("CLOSED", "this client is closed");
}
