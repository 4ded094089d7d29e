import type {
  Bytes,
  CallOptions,
  KeySelection,
  MemberInfo,
  ReadOptions,
  ScanResult,
  Watch,
  WatchMembershipOptions,
  WatchOptions,
} from "@d-engine/client";
import {
  type Backend,
  Changes,
  type KvWriteOutcome,
  type MembershipStream,
  PrimaryClient,
  type StreamOwner,
  type Values,
  type WriteOptions,
} from "@d-engine/client/internal";
import type { KvQuery, KvQueryResult } from "@d-engine/codec";
import type { NodeId } from "@d-engine/core";
import { nodeClock } from "@d-engine/storage";
import { ProcessRef } from "../process-ref.js";
import type { ThreadLink } from "./thread-link.js";
import type { ThreadRequest, ThreadResults } from "./thread-messages.js";
import { ThreadWatch } from "./thread-watch.js";

/**
 * The client of an engine that runs in another thread of this process. It behaves like a
 * same-thread client, forwarding calls to the engine's own client.
 */
export class ThreadClient extends PrimaryClient {
  constructor(link: ThreadLink) {
    super(new ThreadBackend(link));
  }
}

class ThreadBackend implements Backend {
  readonly clock = nodeClock;
  readonly #link: ThreadLink;
  readonly #calls = new ProcessRef();

  constructor(link: ThreadLink) {
    this.#link = link;
  }

  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: WriteOptions | undefined,
  ): Promise<T> {
    return this.#call({ kind: "write", command }, options).then(finish);
  }

  /** Serves `eventual` and `lease` reads from this thread's cache when that is safe. */
  get(key: Bytes, options: ReadOptions | undefined): Promise<Uint8Array | undefined> | undefined {
    return hasTimeLeft(options) ? this.#link.readLocally(key, options?.consistency) : undefined;
  }

  read(keys: readonly Uint8Array[], options: ReadOptions | undefined): Promise<Values> {
    return this.#call({ kind: "read", keys }, options);
  }

  scan(prefix: Uint8Array, options: ReadOptions | undefined): Promise<ScanResult> {
    return this.#call({ kind: "scan", prefix }, options);
  }

  query(query: KvQuery, options: ReadOptions | undefined): Promise<KvQueryResult> {
    return this.#call({ kind: "query", query }, options);
  }

  watch(selection: KeySelection, options: WatchOptions, owner: StreamOwner): Watch {
    return new ThreadWatch(this.#link, selection, options, owner);
  }

  members(options: CallOptions | undefined): Promise<readonly MemberInfo[]> {
    return this.#call({ kind: "members" }, options);
  }

  leaderId(options: CallOptions | undefined): Promise<NodeId | undefined> {
    return this.#call({ kind: "leaderId" }, options);
  }

  membership({ signal }: WatchMembershipOptions, closing: AbortSignal): MembershipStream {
    const source = this.#link.statusSource(({ membership }) => membership);
    return new Changes(source, { signal, closing, keepAlive: this.#calls });
  }

  close(): Promise<void> {
    return this.#calls.released();
  }

  /** Sends only the options that the node needs, and omits those of a put. */
  #call<Request extends ThreadRequest>(
    request: Request,
    { timeoutMs, consistency, signal, keepsOrder, sendsOnce }: ReadOptions & WriteOptions = {},
  ): Promise<ThreadResults[Request["kind"]]> {
    const options = {
      ...(timeoutMs === undefined ? {} : { timeoutMs }),
      ...(consistency === undefined ? {} : { consistency }),
      ...(keepsOrder && { keepsOrder }),
      ...(sendsOnce && { sendsOnce }),
      signal,
    };
    return this.#calls.during(this.#link.call(request, options));
  }
}

/** Whether the call has neither been aborted nor timed out. The engine rejects invalid timeouts. */
function hasTimeLeft({ signal, timeoutMs = 1 }: ReadOptions = {}): boolean {
  return signal?.aborted !== true && timeoutMs > 0;
}
