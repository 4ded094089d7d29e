import { EngineError } from "../base/errors.ts";
import { textOf } from "../base/text.ts";
import { shownArgument } from "../client/api/arguments/shown-argument.ts";
import type { Bytes } from "../client/api/client-types.ts";
import type { EngineClient } from "../client/api/engine-client.ts";
import type { TxnCondition, TxnStep } from "../client/api/kv/txn-steps.ts";
import { toBytes } from "../client/api/to-bytes.ts";
import { addToKey } from "../coordination/counter/add-to-key.ts";
import { waits, withClient } from "../coordination/promised/with-client.ts";
import { ttlOf } from "./expiry.ts";
import { deletesOf, endsMsOf, WindowKeySpace, type WindowKeys } from "./window-keys.ts";

/** A count, and the `Date.now()` timestamp at which it ends, which may be `Infinity`. */
export interface WindowCount {
  readonly count: number;
  readonly endsMs: number;
  /** Whether this call began the window. */
  readonly isNew?: true;
}

/** How long keys outlive their window, so that an addition that is on its way still finds them. */
const graceMs = 10_000;
/** An attempt fails only if another caller begins a window, which then ends before it is read. */
const attemptsMax = 64;

/** Returns the counters under `prefix`. `owner` names the adapter in warnings. */
export function windowCounters(
  client: EngineClient | PromiseLike<EngineClient>,
  prefix: string,
  owner: string,
): WindowCounters {
  return withClient(client, (given) => new WindowCounters(given, prefix, owner), {
    get: waits(),
    add: waits(),
    set: waits(),
    delete: waits(),
  });
}

/**
 * Named counters that start again after a time. The `hits` key of each is a counter with an expiry, so
 * an addition of any size is one write that cannot conflict. The store does not report when a key
 * expires, so the `end` key holds that time. An addition reads it first, and begins a window if
 * there is none. As in `rateLimitStore`, that time ends a window, and the TTL only frees its keys.
 */
export class WindowCounters {
  readonly #client: EngineClient;
  readonly #keys: WindowKeySpace;
  /** The windows that this object is beginning. A burst waits for one, instead of racing to write it. */
  readonly #beginning = new Map<string, Promise<unknown>>();

  constructor(client: EngineClient, prefix: string, owner: string) {
    this.#client = client;
    this.#keys = new WindowKeySpace(client, prefix, owner);
  }

  async get(name: string): Promise<WindowCount | undefined> {
    return (await this.#read(this.#keys.of(name))).window;
  }

  /**
   * Adds `by`, in a window that lasts `durationMs` if it is new. If the window has reached `countMax`,
   * adds nothing, and returns it as `isFull`.
   */
  async add(
    name: string,
    by: number,
    durationMs: number,
    countMax = Number.POSITIVE_INFINITY,
  ): Promise<WindowCount & { readonly isFull?: true }> {
    const keys = this.#keys.of(name);
    const what = `the rate limit of ${shownArgument(name)}`;
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { window, unchanged } = await this.#read(keys);
      if (window !== undefined) {
        if (window.count >= countMax) return { ...window, isFull: true };
        // If the window has just been deleted, this leaves a lone key, which `#read` ignores.
        const key = { key: toBytes(keys.hits, "key"), what };
        return { count: await addToKey(this.#client, key, by, graceMs), endsMs: window.endsMs };
      }
      if (this.#beginning.has(name)) {
        await this.#beginning.get(name);
        continue;
      }
      const begun = this.#begin(keys, by, durationMs, [unchanged]);
      this.#beginning.set(name, begun);
      const first = await begun.finally(() => this.#beginning.delete(name));
      if (first !== undefined) return first;
    }
    const message = `${what} ended during each of ${attemptsMax} attempts to count a hit; use a longer window`;
    throw new EngineError("RATE_LIMITED", message);
  }

  /** Replaces the window with a new one. */
  async set(name: string, count: number, durationMs: number): Promise<WindowCount> {
    return (await this.#begin(this.#keys.of(name), count, durationMs, []))!;
  }

  /** Resolves to whether there was a window. */
  async delete(name: string): Promise<boolean> {
    const keys = this.#keys.of(name);
    const read: TxnStep = { kind: "range", keys: keys.end };
    const { results } = await this.#client
      .txn()
      .then(read, ...deletesOf(keys))
      .commit();
    const end = results[0]?.kind === "range" ? results[0].entries[0] : undefined;
    return end !== undefined && Date.now() < endsMsOf(end);
  }

  /** Returns the window unless it has ended, and a condition that fails once another has begun. */
  async #read({ hits, end }: WindowKeys) {
    const [counted, value] = await this.#client.getMulti([hits, end], linearizable);
    const unchanged: TxnCondition = value ? { key: end, value } : { key: end, exists: false };
    const endsMs = value ? endsMsOf({ key: toBytes(end, "key"), value }) : 0;
    const count = counted ? Number(textOf(counted)) : Number.NaN;
    const isLive = Number.isSafeInteger(count) && Date.now() < endsMs;
    return { window: isLive ? { count, endsMs } : undefined, unchanged };
  }

  async #begin(
    { hits, end }: WindowKeys,
    count: number,
    durationMs: number,
    conditions: readonly TxnCondition[],
  ): Promise<WindowCount | undefined> {
    const endsMs = Date.now() + Math.ceil(durationMs);
    const put = (key: Bytes, value: number): TxnStep => {
      return { kind: "put", key, value: String(value), ...ttlOf(durationMs + graceMs) };
    };
    const { succeeded } = await this.#client
      .txn()
      .if(...conditions)
      .then(put(hits, count), put(end, endsMs))
      .commit();
    return succeeded ? { count, endsMs, isNew: true } : undefined;
  }
}

const linearizable = { consistency: "linearizable" } as const;
