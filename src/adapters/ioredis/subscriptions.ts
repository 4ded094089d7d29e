import type { EventEmitter } from "node:events";
import { realTime } from "../../base/timing/real-time.ts";
import { channel } from "../../coordination/channel/channel.ts";
import { listen } from "../../coordination/channel/listen.ts";
import { type Binary, binaryOf, bufferOf, textOf } from "./binary.ts";
import { callUser } from "./call-user.ts";
import { globOf, literalStartOf } from "./glob.ts";
import type { Databases } from "./store/databases.ts";

type Listening = Awaited<ReturnType<typeof listen>>;

export interface SubscriptionHooks {
  /** False once the connection has ended. */
  readonly isOpen: () => boolean;
  /** Messages may have been lost. The subscriptions continue. */
  readonly onMissed: () => void;
  readonly onEnded: (error: unknown) => void;
}

/** Resolves to the number of subscriptions that the message reached. */
export function publish({ client, prefix }: Databases, name: Binary, message: Binary) {
  return channel(client, channelOf(prefix, name)).publish(bufferOf(message));
}

/** The channels and patterns of one connection. It emits their messages. */
export class Subscriptions {
  readonly #emitter: EventEmitter;
  readonly #hooks: SubscriptionHooks;
  readonly #channels = new Map<Binary, Listening>();
  readonly #patterns = new Map<Binary, Listening>();
  #hasJustMissed = false;

  constructor(emitter: EventEmitter, hooks: SubscriptionHooks) {
    this.#emitter = emitter;
    this.#hooks = hooks;
  }

  get size(): number {
    return this.#channels.size + this.#patterns.size;
  }

  /** Subscribes to all of `names`, or to none if one fails. Resolves to the new size. */
  async add(databases: Databases, arePatterns: boolean, names: readonly Binary[]): Promise<number> {
    const own = arePatterns ? this.#patterns : this.#channels;
    const added = [...new Set(names)].filter((name) => !own.has(name));
    const begun = added.map((name) => this.#listen(databases, arePatterns, name));
    const results = await Promise.allSettled(begun);
    for (const [at, result] of results.entries())
      if (result.status === "fulfilled") own.set(added[at]!, result.value);
    const size = this.size;
    const failure = results.find((result) => result.status === "rejected");
    if (failure !== undefined || !this.#hooks.isOpen()) void closeAll(own, added);
    if (failure !== undefined) throw failure.reason;
    return size;
  }

  /** Without names, it ends all channels or all patterns. Resolves to the new size. */
  async delete(arePatterns: boolean, names: readonly Binary[]): Promise<number> {
    const own = arePatterns ? this.#patterns : this.#channels;
    await closeAll(own, names.length > 0 ? names : [...own.keys()]);
    return this.size;
  }

  close(): void {
    for (const arePatterns of [false, true]) void this.delete(arePatterns, []);
  }

  /** A pattern listens to all channels that start like it, and drops the messages that do not match. */
  #listen({ client, prefix }: Databases, isPattern: boolean, name: Binary): Promise<Listening> {
    const matches = isPattern ? globOf(name) : () => true;
    const start = channelOf(prefix, isPattern ? literalStartOf(name) : name);
    const skipped = channelOf(prefix, "").length;
    return listen(client, start, { prefix: isPattern }, (event) => {
      if (!this.#hooks.isOpen()) return;
      if (event.kind === "ended") return this.#hooks.onEnded(event.error);
      if (event.kind === "missed") return this.#missed();
      const source = event.channel.slice(skipped);
      if (!matches(source)) return;
      // The application may publish JSON with `channel`.
      const { value } = event;
      const message = binaryOf(value instanceof Uint8Array ? value : JSON.stringify(value));
      this.#emit(
        isPattern ? "pmessage" : "message",
        isPattern ? [textOf(name)] : [],
        source,
        message,
      );
    });
  }

  #emit(event: string, pattern: string[], source: Binary, message: Binary): void {
    const emitter = this.#emitter;
    this.#hasJustMissed = false;
    if (emitter.listenerCount(event) > 0)
      callUser(() => emitter.emit(event, ...pattern, textOf(source), textOf(message)));
    if (emitter.listenerCount(`${event}Buffer`) > 0)
      emitter.emit(`${event}Buffer`, ...pattern, bufferOf(source), bufferOf(message));
  }

  /** All subscriptions report the same gap, one right after another. */
  #missed(): void {
    if (this.#hasJustMissed) return;
    this.#hasJustMissed = true;
    realTime.nextTick(() => {
      this.#hasJustMissed = false;
    });
    this.#hooks.onMissed();
  }
}

/** A name keeps one character for each byte, because Redis allows names that are not UTF-8. */
function channelOf(prefix: string, name: Binary): string {
  return `${prefix}channel/${name}`;
}

async function closeAll(own: Map<Binary, Listening>, names: readonly Binary[]): Promise<void> {
  const closing = names.map((name) => {
    const listening = own.get(name);
    own.delete(name);
    return listening?.close();
  });
  await Promise.all(closing);
}
