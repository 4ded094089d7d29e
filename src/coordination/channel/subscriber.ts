import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { backoffMs } from "../../base/timing/backoff.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { ChannelPort } from "../../client/api/channels/channel-port.ts";
import { NameIndex } from "../../client/api/channels/name-index.ts";
import {
  CHANNEL_BATCH_MAX,
  type ChannelMessage,
  type LinkEvent,
} from "../../wire/codec/channel.ts";
import { isAccessError, isPassing } from "../internal/passing-errors.ts";
import { spread } from "../internal/retry-backoff.ts";
import { deniedError } from "./denied-error.ts";
import { SeenMessages } from "./seen-messages.ts";

/** One subscription. Its callbacks must not throw. */
export interface Member {
  readonly name: string;
  readonly isPrefix: boolean;
  /** Whether the caller has set its own limit on the wait for `onBegun`. */
  readonly hasTimeout: boolean;
  /** Every later message is delivered, or reported with `onMissed`. */
  onBegun(): void;
  /** The value is a view of a whole response. */
  onMessage(message: ChannelMessage): void;
  onMissed(): void;
  /** The member has been removed. */
  onEnded(error: unknown): void;
}

interface Entry {
  readonly id: number;
  readonly name: string;
  readonly isPrefix: boolean;
  readonly member: Member;
  hasBegun: boolean;
}

/** This side of a link. */
interface Link {
  readonly id: number;
  /** The subscriptions that the leader has confirmed. */
  readonly live: NameIndex<Entry>;
  readonly toAdd: Set<Entry>;
  readonly toRemove: { readonly id: number; readonly resolve: () => void }[];
  received: number;
  changes: number;
  isChanging: boolean;
}

const subscriptionsMax = 50_000;
/** Keeps a change with the longest names below 256 KiB. */
const addsMax = 200;
const waitMs = 30_000;
/** A remote client gives one attempt only half of this. */
const receiveTimeoutMs = 2 * waitMs + 10_000;
const retryPolicy = { firstMs: 20, maxMs: 1_000 };

/**
 * Receives the messages for all subscriptions of one process, over one link (rule: channels). If the
 * link is lost, it subscribes again on a new one, and only then reports the gap. So a program that
 * reloads its state after `missed` misses nothing in between.
 */
export class Subscriber {
  readonly clock: Clock;
  readonly #port: ChannelPort;
  readonly #entries = new Map<number, Entry>();
  readonly #seen = new SeenMessages();
  #link: Link | undefined;
  #lastId = 0;
  /** Subscriptions with a higher id came after the attempt to open a link began, so they get their own. */
  #lastIdBeforeOpen = Number.POSITIVE_INFINITY;
  /** Set while `#run` runs. Aborting it makes `#run` look at the state again. */
  #interrupt: AbortController | undefined;
  #keptProcess: Timer | undefined;
  #failures = 0;

  constructor(port: ChannelPort) {
    this.#port = port;
    this.clock = port.clock;
  }

  /** Returns a function that removes the member. Its promise resolves once the leader no longer counts it. */
  add(member: Member): () => Promise<void> {
    if (this.#entries.size >= subscriptionsMax) {
      const message = `this process already has ${subscriptionsMax} subscriptions; close some, or subscribe by prefix`;
      throw new EngineError("RATE_LIMITED", message);
    }
    const { name, isPrefix } = member;
    const entry = { id: ++this.#lastId, name, isPrefix, member, hasBegun: false };
    this.#entries.set(entry.id, entry);
    this.#keptProcess ??= this.clock.keepProcess?.();
    this.#link?.toAdd.add(entry);
    if (this.#link !== undefined) void this.#change(this.#link);
    if (this.#interrupt === undefined) void this.#run();
    return () => this.#remove(entry);
  }

  #remove(entry: Entry): Promise<void> {
    const link = this.#link;
    if (!this.#forget(entry) || link === undefined || link.toAdd.delete(entry))
      return Promise.resolve();
    const removed = new Promise<void>((resolve) => link.toRemove.push({ id: entry.id, resolve }));
    void this.#change(link);
    return removed;
  }

  #forget(entry: Entry): boolean {
    if (!this.#entries.delete(entry.id)) return false;
    this.#link?.live.delete(entry);
    if (this.#entries.size > 0) return true;
    this.#keptProcess?.cancel();
    this.#keptProcess = undefined;
    // The link stays, for the next subscription.
    this.#interrupt?.abort();
    return true;
  }

  #end(entry: Entry, error: unknown): void {
    void this.#remove(entry);
    entry.member.onEnded(error);
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    while (this.#entries.size > 0) {
      if (this.#interrupt?.signal.aborted !== false) this.#interrupt = new AbortController();
      const { signal } = this.#interrupt;
      try {
        if (this.#link !== undefined) {
          await this.#receive(this.#link, signal);
          continue;
        }
        if (this.#failures > 0) await this.#pause(signal);
        await this.#open(signal);
      } catch (error) {
        if (!signal.aborted) this.#failed(error);
      }
    }
    this.#interrupt = undefined;
    this.#failures = 0;
  }

  #pause(signal: AbortSignal): Promise<void> {
    const { clock } = this;
    const delayMs = backoffMs(retryPolicy, this.#failures - 1, spread(clock.nowMs()));
    return sleep(clock, delayMs, { signal });
  }

  async #open(signal: AbortSignal): Promise<void> {
    this.#lastIdBeforeOpen = this.#lastId;
    const id = await this.#port.open(0, signal);
    this.#lastIdBeforeOpen = Number.POSITIVE_INFINITY;
    const toAdd = new Set(this.#entries.values());
    const live = new NameIndex<Entry>();
    this.#link = { id, live, toAdd, toRemove: [], received: 0, changes: 0, isChanging: false };
    void this.#change(this.#link);
  }

  async #receive(link: Link, signal: AbortSignal): Promise<void> {
    const response = await this.#port.call(
      { action: "receive", link: link.id, sequence: link.received, waitMs },
      { signal, timeoutMs: receiveTimeoutMs, mayBeHeld: true },
    );
    if (link !== this.#link) return;
    if (response.link === 0) return this.#lose();
    const { events } = response;
    this.#failures = 0;
    link.received += events.length;
    for (const event of events) this.#dispatch(link, event);
    // Consumers go first. In the host, events would otherwise arrive faster than they can take them.
    await this.#port.yield();
  }

  /** Sends the pending additions and removals, one request at a time. Never rejects. */
  async #change(link: Link): Promise<void> {
    if (link.isChanging) return;
    link.isChanging = true;
    // Changes that are made together share a request.
    await undefined;
    while (link === this.#link && link.toAdd.size + link.toRemove.length > 0) {
      const subscribe: Entry[] = [];
      for (const entry of link.toAdd) {
        link.toAdd.delete(entry);
        if (subscribe.push(entry) === addsMax) break;
      }
      const removals = link.toRemove.splice(0, CHANNEL_BATCH_MAX);
      const unsubscribe = removals.map(({ id }) => id);
      const sequence = ++link.changes;
      try {
        const request = { action: "change", link: link.id, sequence } as const;
        const response = await this.#port.call({ ...request, subscribe, unsubscribe });
        if (response.link === 0 && link === this.#link) this.#lose();
      } catch (error) {
        if (link === this.#link) this.#failed(error);
      }
      for (const { resolve } of removals) resolve();
    }
    link.isChanging = false;
  }

  #dispatch(link: Link, event: LinkEvent): void {
    if (event.kind === "message") {
      const { message } = event;
      const verdict = this.#seen.add(message);
      if (verdict === "seen") return;
      link.live.forEachMatch(message.name, ({ member }) => {
        if (verdict === "new") member.onMessage(message);
        else member.onMissed();
      });
      return;
    }
    const entry = this.#entries.get(event.id);
    if (entry === undefined) return;
    if (event.kind === "denied") this.#end(entry, deniedError(entry.name, "read", entry.isPrefix));
    else if (event.kind === "full") this.#end(entry, tooManySubscriptions());
    else {
      const { hasBegun, member } = entry;
      entry.hasBegun = true;
      link.live.add(entry);
      if (hasBegun) member.onMissed();
      else member.onBegun();
    }
  }

  #lose(): void {
    for (const { resolve } of this.#link?.toRemove.splice(0) ?? []) resolve();
    this.#link = undefined;
    this.#interrupt?.abort();
  }

  /**
   * Gives up the link, because the state of its requests is unknown. An error may be that of another node,
   * so a subscription that has begun ends only with this process's engine, or with the user's access.
   */
  #failed(error: unknown): void {
    this.#lose();
    this.#failures += 1;
    const { scope, client } = this.#port;
    const failure = (scope?.leaseOwner ?? client).engineFailure;
    const isClosed = isEngineError(error, "CLOSED") && scope?.stopReason !== undefined;
    const isFinal =
      failure !== undefined || isClosed || isAccessError(error) || !isEngineError(error);
    const isStarting = scope?.clusterState?.() === "starting";
    for (const entry of [...this.#entries.values()]) {
      const { hasBegun, member } = entry;
      const hasTime = isStarting || member.hasTimeout || entry.id > this.#lastIdBeforeOpen;
      const waits = hasBegun || (isPassing(error) && hasTime);
      if (isFinal || !waits) this.#end(entry, failure ?? error);
    }
  }
}

function tooManySubscriptions(): EngineError {
  const message = "the leader has no capacity for another subscription; close some";
  return new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
}
