import { isEngineError } from "../../base/errors.ts";
import { streamCaller } from "../../member/node/kv-node/caller.ts";
import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import {
  type KeyValue,
  KV,
  Lease,
  RangeRequest_SortOrder as Order,
  type ResponseHeaderSchema,
  Compare_CompareResult as Result,
  RangeRequest_SortTarget as SortTarget,
  Compare_CompareTarget as Target,
} from "../../wire/proto/etcd.ts";
import type { MessageShape } from "../../wire/proto/index.ts";
import type { EtcdNode } from "../etcd-node.ts";
import type { InternalCall, OnBehalf } from "../own-calls.ts";

type Header = MessageShape<typeof ResponseHeaderSchema> | undefined;

/** Dependencies of a queue. */
export interface QueueSetup {
  readonly etcd: EtcdNode;
  readonly ask: InternalCall;
}

interface Span {
  readonly key: Uint8Array;
  /** Omitted for a single key. */
  readonly rangeEnd?: Uint8Array;
}

/** An entry in a queue. */
export interface QueueEntry {
  readonly key: Uint8Array;
  /** The key's create revision, which determines the queue order. */
  readonly revision: bigint;
  readonly lease: bigint;
  /** The key's previous value, if this lease was already in the queue. */
  readonly previous: KeyValue | undefined;
  readonly header: Header;
}

interface First {
  readonly first: KeyValue | undefined;
  readonly header: Header;
  readonly revision: number;
}

/** TTL in seconds of the lease that is granted when the caller supplies none, as in etcd. */
const leaseTtl = 60n;

/**
 * The queue of a lock or election. Each entry is a key `NAME/LEASE` (the lease ID in hex) attached
 * to its lease, and the oldest entry is the holder. etcd's Go client uses the same keys, so its
 * locks and elections share the queue with these services.
 */
export class Queue {
  readonly #setup: QueueSetup;
  readonly #call: OnBehalf;
  readonly #prefix: Buffer;
  /** The range of all keys in the queue. */
  readonly span: Span;

  constructor(setup: QueueSetup, name: Uint8Array, call: OnBehalf) {
    this.#setup = setup;
    // A transport's call object is a class instance, so spreading it would lose fields.
    const { caller, authority, headers, signal } = call;
    this.#call = { caller: streamCaller(caller), authority, headers, signal };
    this.#prefix = Buffer.concat([name, Buffer.from("/")]);
    this.span = { key: this.#prefix, rangeEnd: Buffer.concat([name, Buffer.from("0")]) };
  }

  /** Joins the queue or reuses the lease's entry. @throws StatusError as a put does */
  async enter(givenLease: bigint, value: Uint8Array): Promise<QueueEntry> {
    const lease = givenLease === 0n ? await this.#newLease() : givenLease;
    const key = Buffer.concat([this.#prefix, Buffer.from(lease.toString(16))]);
    const { header, succeeded, responses } = await this.#setup.ask(
      KV.method.txn,
      {
        compare: [createdAt(key, 0n)],
        success: [{ request: { case: "requestPut", value: { key, value, lease } } }],
        failure: [{ request: { case: "requestRange", value: { key } } }],
      },
      this.#call,
    );
    const found = responses[0]?.response;
    const previous = found?.case === "responseRange" ? found.value.kvs[0] : undefined;
    const revision = succeeded ? header?.revision : previous?.createRevision;
    return { key, revision: revision ?? 0n, lease, previous, header };
  }

  /** Returns the oldest entry and the revision it was read at. */
  async first(): Promise<First> {
    const oldest = { limit: 1n, sortOrder: Order.ASCEND, sortTarget: SortTarget.CREATE };
    const { kvs, header } = await this.#setup.ask(
      KV.method.range,
      { ...this.span, ...oldest },
      this.#call,
    );
    return { first: kvs[0], header, revision: Number(header?.revision ?? 0n) };
  }

  /** Resolves when all earlier entries are gone. Rejects with the abort reason if canceled. */
  async waitForTurn({ revision }: Pick<QueueEntry, "revision">): Promise<void> {
    const newest = { limit: 1n, sortOrder: Order.DESCEND, sortTarget: SortTarget.CREATE };
    const before = { ...this.span, ...newest, maxCreateRevision: revision - 1n };
    for (;;) {
      const { kvs, header } = await this.#setup.ask(KV.method.range, before, this.#call);
      const [next] = kvs;
      if (next === undefined) return;
      const seenAt = Number(header?.revision ?? 0n);
      await this.follow({ key: next.key }, seenAt, ({ record }) => record === undefined);
    }
  }

  /** Removes an entry, even if the caller has disconnected. */
  async leave({ key, revision }: Pick<QueueEntry, "key" | "revision">): Promise<Header> {
    const call = { ...this.#call, signal: new AbortController().signal };
    const { header } = await this.#setup.ask(
      KV.method.txn,
      {
        compare: [createdAt(key, revision)],
        success: [{ request: { case: "requestDeleteRange", value: { key } } }],
      },
      call,
    );
    return header;
  }

  /**
   * Runs the work that follows `enter`. If the work fails or the caller has disconnected, removes
   * the entry, which would otherwise be held without any client knowing.
   */
  async holding<T>(place: QueueEntry, work: () => Promise<T>): Promise<T> {
    try {
      const result = await work();
      this.#call.signal.throwIfAborted();
      return result;
    } catch (error) {
      // If the removal fails too, as on a stopping node, the entry expires with its lease unless
      // the caller retries on another member. Report the original error.
      await this.leave(place).catch(() => undefined);
      throw error;
    }
  }

  async #newLease(): Promise<bigint> {
    const { ID: id } = await this.#setup.ask(
      Lease.method.leaseGrant,
      { TTL: leaseTtl },
      this.#call,
    );
    return id;
  }

  /**
   * Calls `isLast` for each event in the key range after `revision`, until it returns true. Also
   * resolves if events were missed, so the caller must always recheck the state.
   */
  async follow(
    { key, rangeEnd }: Span,
    revision: number,
    isLast: (event: KvEvent) => boolean | Promise<boolean>,
  ): Promise<void> {
    const { caller, signal } = this.#call;
    const spec = { key, rangeEnd, startRevision: revision + 1 };
    try {
      for await (const message of this.#setup.etcd.node.watch(spec, { caller, signal })) {
        if (message.kind !== "events") continue;
        for (const event of message.events) if (await isLast(event)) return;
      }
    } catch (error) {
      const isMissed =
        isEngineError(error, "COMPACTED") || isEngineError(error, "WATCH_BUFFER_OVERFLOW");
      if (!isMissed) throw error;
    }
  }
}

/** Builds a compare that checks a key's create revision. 0 means that the key must not exist. */
export function createdAt(key: Uint8Array, revision: bigint) {
  return {
    ...{ key, result: Result.EQUAL, target: Target.CREATE },
    targetUnion: { case: "createRevision", value: revision },
  } as const;
}
