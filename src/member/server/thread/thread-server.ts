import type { MessagePort } from "node:worker_threads";
import { EngineError } from "../../../base/errors.ts";
import { assertNever } from "../../../base/invariant.ts";
import { type RealTimer, realTime } from "../../../base/timing/real-time.ts";
import type { Watch } from "../../../client/api/watch-types.ts";
import { asChannelPayload, channelPayloadIn } from "../../../wire/codec/channel-query.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { KvQueryResult } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import type { ForwardingClient } from "../../node/clients/forwarding-client.ts";
import type { LeaseFeed } from "../../node/driver/reads/lease-feed.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";
import { membershipSnapshotOf } from "../../node/kv-node/membership-source.ts";
import type { ControlPort } from "../control/control-calls.ts";
import { sendable, sentError } from "../control/sendable.ts";
import { BatchingOutbox } from "./batching-outbox.ts";
import { CacheFeed } from "./cache-feed.ts";
import { LeasePublisher, newLeaseMemory } from "./shared-lease.ts";
import type {
  CallerMessage,
  EngineMessage,
  ThreadRequest,
  ThreadRequestKind,
  ThreadResults,
  ThreadStatus,
  ThreadWelcome,
} from "./thread-messages.ts";

export interface ThreadServerSetup {
  readonly node: KvNode;
  /** The client that executes the requests. The server owns it. */
  readonly client: ForwardingClient;
  readonly port: MessagePort;
  /** Whether callers get a cache of the keys that they read, to read them again without messaging. */
  readonly localReads: boolean;
  readonly lease: LeaseFeed;
  readonly control?: ControlPort;
  /** Closes the engine. */
  readonly close: () => void;
  /** Interval between progress reports for a watch without events, in milliseconds. */
  readonly progressMs: number;
}

type Call = Extract<CallerMessage, { readonly kind: "call" }>;

/**
 * Serves callers in another thread, using the same kind of client as same-thread callers. Watches
 * send one batch per request, so nothing queues up for a busy thread. The calling thread limits its
 * own pending calls.
 */
export class ThreadServer {
  readonly #setup: ThreadServerSetup;
  readonly #outbox: BatchingOutbox<EngineMessage>;
  readonly #cancelable = new Map<number, AbortController>();
  readonly #watches = new Map<number, ServedWatch>();
  readonly #commands = new Slab();
  readonly #progress: RealTimer;
  readonly #feed: CacheFeed | undefined;
  readonly #leaseMemory = newLeaseMemory();
  /** Whether the other thread has sent anything since the last progress report. */
  #isResponsive = true;
  #lastId = 0;

  constructor(setup: ThreadServerSetup) {
    const { node, port, progressMs } = setup;
    this.#setup = setup;
    this.#feed = setup.localReads ? new CacheFeed(node.store) : undefined;
    this.#outbox = new BatchingOutbox(port, () => this.#feed?.take());
    const { leader } = node.driver;
    const sendStatus = (): void => this.#outbox.add({ kind: "status", status: this.#status });
    leader.subscribe(sendStatus);
    node.membership.subscribe(sendStatus);
    this.#progress = realTime.setInterval(() => this.#reportProgress(), progressMs).unref();
    void node.driver.closed.then(() => {
      realTime.clearInterval(this.#progress);
      this.#outbox.add({ kind: "stopped", lastId: this.#lastId });
    });
    if (setup.localReads) this.#publishLease();
    port.on("message", (messages: readonly CallerMessage[]) => {
      this.#isResponsive = true;
      for (const message of messages) this.#receive(message);
    });
  }

  /** The initial state for the other thread. Later changes are sent as messages. */
  get welcome(): ThreadWelcome {
    const { node, localReads } = this.#setup;
    const { defaultConsistency, allowClientOverride } = node.driver.options;
    const reads = { defaultConsistency, allowClientOverride, lease: this.#leaseMemory };
    return { status: this.#status, localReads: localReads ? reads : undefined };
  }

  get #status(): ThreadStatus {
    const { driver, membership } = this.#setup.node;
    const { current: leader } = driver.leader;
    const { awaitsVote } = driver.readyLeader;
    return { leader, awaitsVote, membership: membershipSnapshotOf(membership.configuration) };
  }

  #publishLease(): void {
    const { node, lease } = this.#setup;
    const publisher = new LeasePublisher(this.#leaseMemory);
    lease.subscribe((untilMs) => {
      publisher.publish(untilMs, node.store.revision);
      this.#wakeFeed();
    });
    this.#wakeFeed();
  }

  #wakeFeed(): void {
    if (this.#feed?.hasMore) this.#outbox.wake();
  }

  #receive(message: CallerMessage): void {
    switch (message.kind) {
      case "call":
        this.#lastId = message.id;
        void this.#answer(message);
        break;
      case "cancel":
        this.#cancelable.get(message.id)?.abort();
        break;
      case "unwatch":
        void this.#watches.get(message.watch)?.watch.return?.();
        this.#watches.delete(message.watch);
        break;
      case "taken":
        this.#feed?.taken(message.bytes);
        this.#wakeFeed();
        break;
      case "close":
        this.#setup.close();
        break;
      default:
        assertNever(message);
    }
  }

  async #answer(call: Call): Promise<void> {
    const { id } = call;
    try {
      const result = await this.#execute(call);
      this.#cacheKeyOf(call);
      this.#outbox.add({
        kind: "answer",
        id,
        result: hasNoBytes(result) ? result : sendable(result),
      });
    } catch (error) {
      this.#outbox.add({ kind: "failure", id, error: sentError(error) });
    }
    this.#cancelable.delete(id);
  }

  /** Caches the key of a successful get, if the cache could serve such a read the next time. */
  #cacheKeyOf({ request, bounds }: Call): void {
    if (request.kind !== "read" || request.keys.length !== 1) return;
    const { driver } = this.#setup.node;
    const level = bounds.consistency ?? driver.options.defaultConsistency;
    const sharesLease = driver.leads && !driver.isOnlyMember;
    if (level === "eventual" || (level === "lease" && sharesLease)) {
      this.#feed?.request(keyToString(request.keys[0]!));
    }
  }

  #execute(call: Call): Promise<ThreadResults[ThreadRequestKind]> {
    const { client, control } = this.#setup;
    const { request } = call;
    const options = { ...call.bounds, ...this.#signalOf(call) };
    switch (request.kind) {
      case "write":
        // Copy the command, or the log and store would keep its whole slab alive.
        return client.carry(this.#commands.copy(request.command), options);
      case "read":
        return client.getMulti(request.keys, options);
      case "scan":
        return client.scanPrefix(request.prefix, options);
      case "query":
        return client.query(request.query, options).then(inOnePiece);
      case "members":
        return client.listMembers(options);
      case "leaderId":
        return client.getLeaderId(options);
      case "control":
        if (control === undefined)
          throw new EngineError("UNIMPLEMENTED", "this engine has no admin");
        return control(request, options.signal);
      case "watch":
        return this.#watch(request);
      case "next":
        return this.#next(request.watch);
      default:
        return assertNever(request);
    }
  }

  #signalOf({ id, cancelable }: Call): { readonly signal?: AbortSignal } {
    if (!cancelable) return {};
    const controller = new AbortController();
    this.#cancelable.set(id, controller);
    return { signal: controller.signal };
  }

  async #watch({
    watch: id,
    selection,
    options,
  }: Extract<ThreadRequest, { readonly kind: "watch" }>): Promise<number> {
    const watch = this.#setup.client.watch(selection, options);
    this.#watches.set(id, { watch, told: 0 });
    try {
      return await watch.ready();
    } catch (error) {
      this.#watches.delete(id);
      throw error;
    }
  }

  async #next(id: number): Promise<ThreadResults["next"]> {
    const served = this.#watches.get(id);
    // The watch has already ended.
    if (served === undefined) return { batch: undefined, revision: 0 };
    const { value: batch } = await served.watch.next();
    served.told = served.watch.revision;
    return { batch, revision: served.told };
  }

  /** Reports watch progress, unless the thread has been silent since the last report. */
  #reportProgress(): void {
    if (!this.#isResponsive) return;
    for (const [watch, served] of this.#watches) {
      const { revision } = served.watch;
      if (revision === served.told) continue;
      served.told = revision;
      this.#isResponsive = false;
      this.#outbox.add({ kind: "progress", watch, revision });
    }
  }
}

interface ServedWatch {
  readonly watch: Watch;
  /** The revision last reported to the caller. */
  told: number;
}

/** The response to a subscriber has an array for each message, which would be sent one by one. */
function inOnePiece(result: KvQueryResult): KvQueryResult {
  const payload = channelPayloadIn(result);
  return payload === undefined ? result : asChannelPayload(payload);
}

/** Whether the result is a write outcome that contains no byte arrays, as most results are. */
function hasNoBytes(result: ThreadResults[ThreadRequestKind]): boolean {
  if (typeof result !== "object" || result === null || !("succeeded" in result)) return false;
  return Reflect.get(result, "detail") === undefined;
}
