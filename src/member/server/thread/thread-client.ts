import type { NodeId } from "../../../base/ids.ts";
import { Changes } from "../../../client/api/changes.ts";
import type {
  Bytes,
  CallOptions,
  MemberInfo,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../../../client/api/client-types.ts";
import type { KeySelection } from "../../../client/api/key-selection.ts";
import type { Backend, MembershipStream, Values } from "../../../client/api/kv/backend.ts";
import type { KvWriteOutcome, WriteOptions } from "../../../client/api/kv/kv-port.ts";
import { PrimaryClient } from "../../../client/api/sessions/primary-client.ts";
import type { StreamOwner } from "../../../client/api/single-reader.ts";
import type { Watch, WatchOptions } from "../../../client/api/watch-types.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { ProcessRef } from "../process-ref.ts";
import type { ThreadLink } from "./thread-link.ts";
import type { ThreadRequest, ThreadResults } from "./thread-messages.ts";
import { ThreadWatch } from "./thread-watch.ts";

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
