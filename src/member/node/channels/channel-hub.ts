import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { NameIndex } from "../../../client/api/channels/name-index.ts";
import type { Access } from "../../../store/kv/auth/access.ts";
import { type KeyRange, prefixRange } from "../../../store/kv/prefix-range.ts";
import {
  type ChannelRequest,
  encodeLinkEvent,
  type HubResponse,
  type LinkEvent,
} from "../../../wire/codec/channel.ts";
import {
  ChannelLink,
  type ChannelLinkSetup,
  type LinkSubscription,
  type SharedEvent,
} from "./channel-link.ts";

export interface ChannelLimits {
  /** Further links are refused with `RATE_LIMITED`. */
  readonly linksMax: number;
  /** Further subscriptions are refused with `RATE_LIMITED`. */
  readonly subscriptionsMax: number;
  /** A link with more unread events is dropped. */
  readonly linkBytesMax: number;
  /** Above this total, the links with the most unread events are dropped. */
  readonly allLinksBytesMax: number;
}

const CHANNEL_LIMITS: ChannelLimits = {
  linksMax: 20_000,
  subscriptionsMax: 200_000,
  linkBytesMax: 32 * 1024 * 1024,
  allLinksBytesMax: 128 * 1024 * 1024,
};

export interface ChannelHubSetup {
  readonly clock: Clock;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  readonly limits?: Partial<ChannelLimits>;
}

export interface ChannelMetrics {
  readonly links: number;
  readonly subscriptions: number;
  readonly bufferedBytes: number;
  readonly messages: number;
  /** Links that were dropped because of a full buffer. */
  readonly overflows: number;
  /** Links and subscriptions that were refused because of `linksMax` or `subscriptionsMax`. */
  readonly refusals: number;
}

/**
 * Passes messages from publishers to subscribers, in the leader's memory (rule: channels). It never
 * drops a single message. It drops a whole link, which the client notices and reports as `missed`.
 */
export class ChannelHub {
  readonly #setup: ChannelHubSetup;
  readonly #limits: ChannelLimits;
  readonly #linkSetup: ChannelLinkSetup;
  readonly #links = new Map<number, ChannelLink>();
  readonly #index = new NameIndex<LinkSubscription>();
  readonly #counts = { bufferedBytes: 0, messages: 0, overflows: 0, refusals: 0 };

  constructor(setup: ChannelHubSetup) {
    this.#setup = setup;
    this.#limits = { ...CHANNEL_LIMITS, ...setup.limits };
    const onExpired = (link: ChannelLink): void => this.#drop(link);
    this.#linkSetup = { clock: setup.clock, usage: this.#counts, onExpired };
  }

  metrics(): ChannelMetrics {
    return { ...this.#counts, links: this.#links.size, subscriptions: this.#index.size };
  }

  /**
   * Returns the response. Only a receive waits for it. `accessOf` returns the current
   * permissions of the sender, or `undefined` if it may do everything.
   *
   * @throws EngineError `UNAUTHENTICATED`, `RATE_LIMITED`
   */
  serve(
    request: ChannelRequest,
    accessOf: () => Access | undefined,
    signal?: CancelSignal,
  ): HubResponse | Promise<HubResponse> {
    const access = accessOf();
    const found = this.#links.get(request.link);
    let link = found?.user === access?.name ? found : undefined;
    if (request.action === "open") link ??= this.#open(access);
    if (link === undefined) return { link: 0 };
    link.usedBy(accessOf);
    if (request.action === "receive") return link.receive(request.sequence, request.waitMs, signal);
    if (request.action === "publish") return this.#publish(link, request, access);
    if (request.action === "change") this.#change(link, request, access);
    return { link: link.id };
  }

  /** Drops the links that have a subscription which their user may no longer have. */
  reviewAccess(): void {
    for (const link of this.#links.values()) if (!this.#isAllowed(link)) this.#drop(link);
  }

  /** Drops all links. */
  clear(): void {
    for (const link of this.#links.values()) this.#drop(link);
  }

  #open(access: Access | undefined): ChannelLink {
    const { linksMax } = this.#limits;
    if (this.#links.size >= linksMax) {
      this.#counts.refusals += 1;
      const message = `the leader already serves ${linksMax} publishers and subscribers; share clients, or try again later`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
    }
    // A counter would repeat after a restart, and a client would take the new link for its own.
    let id = 1 + Math.floor(this.#setup.random() * 2 ** 52);
    while (this.#links.has(id)) id += 1;
    const link = new ChannelLink(id, access?.name, this.#linkSetup);
    this.#links.set(id, link);
    return link;
  }

  #publish(link: ChannelLink, request: ChannelRequest, access: Access | undefined): HubResponse {
    const { sequence, messages } = request;
    // The client has given up on an earlier request, so it ignores the response.
    if (link.lastPublish !== undefined && sequence <= link.lastPublish.sequence)
      return link.lastPublish.response;
    const reached: number[] = [];
    const denied: number[] = [];
    const receivers = new Set<ChannelLink>();
    for (const message of messages) {
      let event: SharedEvent | undefined;
      let count = 0;
      if (access?.mayWrite(keysOf(message.name, false)) === false) denied.push(reached.length);
      else {
        this.#index.forEachMatch(message.name, (subscription) => {
          event ??= sharedEvent({ kind: "message", message });
          subscription.link.push(event);
          receivers.add(subscription.link);
          count += 1;
        });
      }
      reached.push(count);
    }
    this.#counts.messages += messages.length - denied.length;
    this.#flush(receivers);
    const response = { link: link.id, reached, denied };
    link.lastPublish = { sequence, response };
    return response;
  }

  #change(link: ChannelLink, request: ChannelRequest, access: Access | undefined): void {
    const { sequence, subscribe, unsubscribe } = request;
    if (sequence <= link.lastChange) return;
    link.lastChange = sequence;
    for (const id of unsubscribe) this.#unsubscribe(link, id);
    for (const { id, name, isPrefix } of subscribe) {
      this.#unsubscribe(link, id);
      const isDenied = access?.mayRead(keysOf(name, isPrefix)) === false;
      const isFull = this.#index.size >= this.#limits.subscriptionsMax;
      const kind = isDenied ? "denied" : isFull ? "full" : "subscribed";
      link.push(sharedEvent({ kind, id }));
      if (kind === "full") this.#counts.refusals += 1;
      if (kind !== "subscribed") continue;
      const subscription = { id, name, isPrefix, link };
      link.subscriptions.set(id, subscription);
      this.#index.add(subscription);
    }
    this.#flush([link]);
  }

  #unsubscribe(link: ChannelLink, id: number): void {
    const subscription = link.subscriptions.get(id);
    if (subscription === undefined) return;
    link.subscriptions.delete(id);
    this.#index.delete(subscription);
  }

  #flush(links: Iterable<ChannelLink>): void {
    const { linkBytesMax, allLinksBytesMax } = this.#limits;
    for (const link of links) {
      if (link.bufferedBytes > linkBytesMax) this.#overflow(link);
      else link.flush();
    }
    if (this.#counts.bufferedBytes <= allLinksBytesMax) return;
    const fullestFirst = [...this.#links.values()].sort(
      (a, b) => b.bufferedBytes - a.bufferedBytes,
    );
    for (const link of fullestFirst)
      if (this.#counts.bufferedBytes > allLinksBytesMax) this.#overflow(link);
  }

  #overflow(link: ChannelLink): void {
    this.#counts.overflows += 1;
    this.#drop(link);
  }

  #drop(link: ChannelLink): void {
    this.#links.delete(link.id);
    for (const subscription of link.subscriptions.values()) this.#index.delete(subscription);
    link.close();
  }

  #isAllowed({ subscriptions, accessOf }: ChannelLink): boolean {
    try {
      const access = accessOf();
      for (const { name, isPrefix } of subscriptions.values())
        if (access?.mayRead(keysOf(name, isPrefix)) === false) return false;
      return true;
    } catch (error) {
      if (isEngineError(error)) return false;
      throw error;
    }
  }
}

function sharedEvent(event: LinkEvent): SharedEvent {
  return { bytes: encodeLinkEvent(event), readers: 0 };
}

/** The keys whose permissions stand for those of a channel. They are never written. */
function keysOf(name: string, isPrefix: boolean): KeyRange {
  return prefixRange(`_coordination/channel/${encodeURIComponent(name)}${isPrefix ? "" : "/"}`);
}
