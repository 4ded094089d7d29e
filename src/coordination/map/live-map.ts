import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { abortable } from "../../base/timing/sleep.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import { toBytes, toText } from "../../client/api/to-bytes.ts";
import { restacked } from "../../client/api/traced.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { PrefixFollower, type RecordChange } from "../follow/prefix-follower.ts";
import { WaitBounds } from "../internal/waiting.ts";
import { type ClientGate, gateOf } from "../promised/start-gate.ts";
import { portsOf, type RecipePorts } from "../recipe-ports.ts";
import { checkIn } from "../validate/validator.ts";
import { type Check, type Codec, checked, jsonCodec } from "./codec.ts";
import { type Held, type MapChanges, MapChangesReader } from "./map-changes.ts";
import {
  type InvalidEntry,
  MAP_CALLS,
  MAP_DEFAULTS,
  type MapOptions,
  type MapSetOptions,
  type MapWriteOptions,
  positive,
} from "./map-options.ts";
import { MapWriter } from "./map-writer.ts";

/**
 * The state of a map: `loading` until the first read completes, `live` while it follows the store,
 * `stale` while it shows older data and keeps trying to reconnect, `closed` after it was closed, or
 * `failed` after an unrecoverable error or while its keys exceed `entriesMax` or `bytesMax`. Such a
 * map is `live` again within about five seconds after they fit.
 */
export type MapState = "loading" | "live" | "stale" | "closed" | "failed";

/** Maximum number of change streams per map. Pending waits have the same limit. */
const listenersMax = 10_000;

interface Shown<T> extends Held<T> {
  /** Changes when the key is deleted and recreated. */
  readonly createRevision: number;
}

interface Wait {
  readonly isOver: () => boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * A local copy of the keys under a prefix, kept up to date by a watch. Reads are synchronous and
 * local; writes go to the cluster. The map always shows one complete revision and never moves
 * backward. It can lag, even behind a write that was acknowledged elsewhere, so use `at(revision)`
 * when that matters. While the store is unreachable, the map keeps its data and `state` is `stale`.
 *
 * A stored value that cannot be decoded or fails the check is ignored: the last valid value remains
 * until a valid one is written or the key is deleted. Such keys are listed in `invalid` and
 * reported to `onInvalid`. Do not mutate the values that the map returns.
 *
 * @example
 * await using limits = map<number>(client, "limits/", { check: (value) => Number(value) });
 * await limits.ready();
 * await limits.set("uploads", 20);
 * limits.get("uploads"); // 20
 */
export class LiveMap<T> implements AsyncDisposable {
  readonly prefix: string;
  readonly #gate: ClientGate | undefined;
  /** The ports, the follower and the writer are set once the client exists. */
  #ports: RecipePorts | undefined;
  readonly #options: MapOptions<T>;
  readonly #codec: Codec;
  readonly #check: Check<T> | undefined;
  readonly #prefixBytes: number;
  #follower: PrefixFollower | undefined;
  #writer: MapWriter | undefined;
  readonly #shown = new Map<string, Shown<T>>();
  readonly #invalid = new Map<string, InvalidEntry>();
  readonly #waits = new Set<Wait>();
  readonly #readers = new Set<MapChangesReader<T>>();
  #state: MapState = "loading";
  #revision = 0;
  #end: { readonly error: unknown } | undefined;
  /** Set while the keys exceed a limit. Calls fail as after `#end`, but the map can recover. */
  #excess: { readonly error: EngineError } | undefined;
  #sorted: readonly string[] | undefined;

  /** Use `map` instead of calling the constructor. */
  constructor(
    source: RecipePorts | PromiseLike<CoordinationClient>,
    prefix: string,
    options: MapOptions<T> = {},
  ) {
    const bytes = toBytes(prefix, "prefix");
    if (typeof prefix !== "string" || bytes.length === 0) {
      throw new EngineError("INVALID_REQUEST", "the prefix of a map must be a non-empty string");
    }
    options.signal?.throwIfAborted();
    this.prefix = prefix;
    this.#options = options;
    this.#codec = options.codec ?? jsonCodec;
    this.#check = checkIn(`the map of ${prefix}`, options);
    this.#prefixBytes = bytes.length;
    const limits = {
      entriesMax: positive("entriesMax", options.entriesMax, MAP_DEFAULTS.entriesMax),
      bytesMax: positive("bytesMax", options.bytesMax, MAP_DEFAULTS.bytesMax),
    };
    options.signal?.addEventListener("abort", this.#onAbort, { once: true });
    if ("then" in source) {
      this.#gate = gateOf(source);
      this.#gate.enqueue(
        (client) => this.#follow(portsOf(client), limits),
        (error) => this.#finish("failed", error),
      );
    } else this.#follow(source, limits);
  }

  #follow(ports: RecipePorts, limits: { entriesMax: number; bytesMax: number }): void {
    const { prefix } = this;
    this.#ports = ports;
    const follower = new PrefixFollower({
      ports,
      prefix,
      ...limits,
      onChanges: (changes, revision) => this.#applyChanges(changes, revision),
      onLiveChange: (isLive) => this.#setLive(isLive),
      onFailure: (error) => this.#finish("failed", error),
      onOverLimit: (error) => this.#suspend(error),
      onEngineClose: () => this.#finish("closed", undefined),
    });
    const isLive = (): boolean => this.#state === "live";
    const { client } = ports;
    this.#writer = new MapWriter({ client, prefix, follower, isLive, ...limits });
    this.#follower = follower;
    // The writes that were called before a close still need the writer.
    if (this.#end !== undefined) follower.close();
  }

  /** Whether the map is loading, live, stale, closed or failed. */
  get state(): MapState {
    return this.#state;
  }

  /** The revision that the map shows, or 0 before it is ready. */
  get revision(): number {
    return this.#revision;
  }

  /** Keys whose stored value is invalid, with the reason. */
  get invalid(): ReadonlyMap<string, InvalidEntry> {
    return this.#invalid;
  }

  /** The number of keys. */
  get size(): number {
    this.#assertReadable();
    return this.#shown.size;
  }

  /**
   * Returns the value of a key, or `undefined` if it has none.
   *
   * @throws EngineError `INVALID_REQUEST` before the map is ready, `CLOSED` after it is closed,
   *   `RATE_LIMITED` while it exceeds its limits, or the error that stopped it. All other reads
   *   throw the same errors.
   */
  get(key: string, ...extra: []): T | undefined {
    checkNoOptions("get", extra);
    this.#assertReadable();
    return this.#shown.get(key)?.value;
  }

  /** Returns whether the map has a valid value for the key. */
  has(key: string, ...extra: []): boolean {
    checkNoOptions("has", extra);
    this.#assertReadable();
    return this.#shown.has(key);
  }

  /** Returns the keys in string order, as a frozen array that later changes do not affect. */
  keys(...extra: []): readonly string[] {
    checkNoOptions("keys", extra);
    this.#assertReadable();
    this.#sorted ??= Object.freeze([...this.#shown.keys()].sort());
    return this.#sorted;
  }

  /** Returns the key-value pairs, sorted by key. */
  entries(...extra: []): [string, T][] {
    checkNoOptions("entries", extra);
    return this.keys().map((key) => [key, this.#shown.get(key)?.value as T]);
  }

  /** Iterates over the key-value pairs, sorted by key. */
  [Symbol.iterator](): IterableIterator<[string, T]> {
    return this.entries().values();
  }

  /** Resolves to the map's revision once the initial load is complete. Rejects if loading fails. */
  async ready(options?: CallOptions): Promise<number> {
    MAP_CALLS.ready(options);
    await this.#wait(() => this.#state !== "loading", options);
    return this.#revision;
  }

  /**
   * Resolves when the map shows this revision or a later one. Pass the revision of a write under
   * the prefix; any other revision may not be reached until the next such write.
   */
  async at(revision: number, options?: CallOptions): Promise<void> {
    MAP_CALLS.at(options);
    await this.#wait(() => this.#revision >= revision, options);
  }

  /**
   * Writes a value to the cluster and resolves to the revision of the write. If it rejects with
   * `outcome` `unknown` or with the reason of `signal`, the value may still have been written.
   *
   * @throws EngineError `INVALID_REQUEST` if the check or the codec rejects the value,
   *   `RATE_LIMITED` if the map has no room for it
   */
  async set(key: string, value: T, options: MapSetOptions = {}): Promise<number> {
    MAP_CALLS.set(options);
    this.#assertOpen();
    const { visible = true, ...rest } = options;
    const leftMs = countdown(this.#clock, options.timeoutMs);
    const [full, bytes] = [this.#full(key), this.#encode(value)];
    const revision = await this.#write(rest, (left) => this.#writer!.put(full, bytes, left));
    if (visible)
      await this.#awaitVisible(() => this.#revision >= revision, options.signal, leftMs());
    return revision;
  }

  /**
   * Deletes a key from the cluster and resolves to whether it existed. Rejects like `set`. It also
   * works on a failed map, so that you can bring it back within its limits.
   */
  async delete(key: string, options: MapWriteOptions = {}): Promise<boolean> {
    MAP_CALLS.delete(options);
    const hasFailed = this.#state === "failed";
    if (!hasFailed) this.#assertOpen();
    const { visible = true, ...rest } = options;
    const leftMs = countdown(this.#clock, options.timeoutMs);
    const step = { kind: "delete", keys: this.#full(key) } as const;
    const { revision, results } = await this.#write(rest, (left) =>
      this.#ports!.client.txn().then(step).commit(left),
    );
    if (visible && !hasFailed) {
      // If another client already deleted the key, no event arrives for this revision.
      const isShown = () => this.#revision >= revision || !this.#shown.has(key);
      await this.#awaitVisible(isShown, options.signal, leftMs());
    }
    return results[0]?.kind === "delete" && results[0].deleted > 0;
  }

  /**
   * Returns a single-consumer stream of all changes after the map's current state. If the map is
   * not ready yet, the initial state arrives as changes.
   *
   * @throws EngineError `RATE_LIMITED` if the map already has 10,000 streams. An error that makes
   *   the map fail is thrown by the iteration. If the map recovers, open a new stream.
   */
  changes(options?: Pick<CallOptions, "signal">): AsyncIterableIterator<MapChanges<T>, undefined> {
    MAP_CALLS.changes(options);
    const signal = options?.signal;
    this.#assertOpen();
    signal?.throwIfAborted();
    this.#assertCapacity(this.#readers);
    const map = this;
    const source = {
      get revision() {
        return map.#revision;
      },
      get end() {
        return map.#end ?? map.#excess;
      },
      held: (key: string) => map.#shown.get(key),
    };
    return new MapChangesReader<T>(source, signal, this.#readers);
  }

  /** Stops watching. Pending waits reject with `CLOSED`. Safe to call more than once. */
  async close(...extra: []): Promise<void> {
    checkNoOptions("close", extra);
    this.#finish("closed", undefined);
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  readonly #onAbort = (): void => this.#finish("closed", this.#options.signal?.reason);

  get #clock(): Clock {
    return this.#ports?.clock ?? systemClock;
  }

  #write<Options extends CallOptions, Result>(
    options: Options,
    write: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    return this.#gate?.call(options, (_, left) => write(left)) ?? write(options);
  }

  #applyChanges(changes: readonly RecordChange[], revision: number): void {
    for (const { before, after } of changes) this.#apply(before, after);
    this.#revision = revision;
    if (this.#state === "loading" || this.#excess !== undefined) this.#state = "live";
    this.#excess = undefined;
    this.#wakeAll();
  }

  #apply(before: KeyRecord | undefined, after: KeyRecord | undefined): void {
    const record = after ?? before;
    const key = record && this.#nameOf(record);
    if (key === undefined) return;
    const earlier = this.#shown.get(key);
    const now = this.#valueOf(key, after, earlier);
    if (now === earlier) return;
    if (now === undefined) this.#shown.delete(key);
    else this.#shown.set(key, now);
    if (now === undefined || earlier === undefined) this.#sorted = undefined;
    for (const reader of this.#readers) reader.note(key, earlier);
  }

  #valueOf(
    key: string,
    record: KeyRecord | undefined,
    earlier: Shown<T> | undefined,
  ): Shown<T> | undefined {
    this.#invalid.delete(key);
    if (record === undefined) return undefined;
    const { createRevision } = record;
    try {
      const value = checked(this.#check, this.#codec.decode(record.value));
      return { value, createRevision };
    } catch (error) {
      this.#reportInvalid({ key, revision: record.modRevision, error }, true);
      // Keep the last valid value only if the key has not been deleted and recreated since.
      return earlier?.createRevision === createRevision ? earlier : undefined;
    }
  }

  #nameOf(record: KeyRecord): string | undefined {
    const bytes = record.key.subarray(this.#prefixBytes);
    try {
      return toText(bytes, "the key");
    } catch (error) {
      const key = new TextDecoder().decode(bytes);
      this.#reportInvalid({ key, revision: record.modRevision, error }, false);
      return undefined;
    }
  }

  #reportInvalid(entry: InvalidEntry, isNamed: boolean): void {
    if (isNamed) this.#invalid.set(entry.key, entry);
    try {
      this.#options.onInvalid?.(entry);
    } catch {
      // Ignore the error, because propagating it would leave the revision half applied.
    }
  }

  #setLive(isLive: boolean): void {
    if (this.#state === "live" || this.#state === "stale") this.#state = isLive ? "live" : "stale";
  }

  #suspend(error: EngineError): void {
    this.#excess = { error };
    this.#state = "failed";
    this.#wakeAll();
  }

  #finish(state: "closed" | "failed", error: unknown): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    this.#excess = undefined;
    this.#state = state;
    this.#follower?.close();
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    this.#wakeAll();
  }

  #wakeAll(): void {
    for (const wait of this.#waits) {
      if (this.#end ?? this.#excess) wait.reject(this.#endError());
      else if (wait.isOver()) wait.resolve();
    }
    for (const reader of this.#readers) reader.notify();
  }

  async #wait(isOver: () => boolean, options: CallOptions = {}): Promise<void> {
    this.#assertOpen();
    if (isOver()) return;
    this.#assertCapacity(this.#waits);
    const what = `the map of ${this.prefix} did not reach the expected state`;
    const bounds = new WaitBounds(this.#clock, options, what);
    let release: (() => void) | undefined;
    const shown = new Promise<void>((resolve, reject) => {
      const wait = { isOver, resolve, reject };
      this.#waits.add(wait);
      release = () => this.#waits.delete(wait);
    });
    try {
      await abortable(shown, bounds.signal);
    } catch (error) {
      throw error === (this.#end ?? this.#excess)?.error ? restacked(error) : bounds.trace(error);
    } finally {
      release?.();
      bounds.release();
    }
  }

  /** Waits until a completed write is visible in the map, or the caller's timeout expires. */
  async #awaitVisible(
    isShown: () => boolean,
    signal: AbortSignal | undefined,
    timeoutMs: number | undefined,
  ): Promise<void> {
    const bounds: { signal?: AbortSignal; timeoutMs?: number } = {};
    if (signal !== undefined) bounds.signal = signal;
    if (timeoutMs !== undefined) bounds.timeoutMs = timeoutMs;
    try {
      await this.#wait(isShown, bounds);
    } catch (cause) {
      if (!isEngineError(cause) || cause === signal?.reason) throw cause;
      const what = `the change was written, but the map of ${this.prefix} did not show it`;
      const isLate = cause.code === "WAIT_TIMEOUT";
      const message = isLate ? `${what} in time` : `${what}: ${cause.message}`;
      throw new EngineError(isLate ? "OUTCOME_UNKNOWN" : cause.code, message, {
        cause,
        outcome: "unknown",
      });
    }
  }

  #full(key: string): string {
    if (typeof key === "string") return this.prefix + key;
    throw new EngineError("INVALID_REQUEST", `a map key must be a string, got ${typeof key}`);
  }

  #encode(value: T): string | Uint8Array {
    if (value === undefined) {
      throw new EngineError(
        "INVALID_REQUEST",
        "a map cannot hold undefined; delete the key instead",
      );
    }
    try {
      const bytes = this.#codec.encode(value);
      // Validate the value as readers will see it, since the codec may change it.
      checked(this.#check, this.#codec.decode(toBytes(bytes, "value")));
      return bytes;
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause);
      throw new EngineError(
        "INVALID_REQUEST",
        `invalid value for the map of ${this.prefix}: ${why}`,
        {
          cause,
        },
      );
    }
  }

  #assertReadable(): void {
    this.#assertOpen();
    if (this.#state !== "loading") return;
    const what = `the map of ${this.prefix} has not been loaded yet; await ready() first`;
    throw new EngineError("INVALID_REQUEST", what);
  }

  #assertOpen(): void {
    if (this.#end ?? this.#excess) throw restacked(this.#endError());
  }

  #endError(): unknown {
    return (
      (this.#end ?? this.#excess)?.error ??
      new EngineError("CLOSED", `the map of ${this.prefix} is closed`)
    );
  }

  #assertCapacity(listeners: ReadonlySet<unknown>): void {
    if (listeners.size < listenersMax) return;
    const what = `the map of ${this.prefix} already has ${listenersMax} listeners; cancel some of them`;
    throw new EngineError("RATE_LIMITED", what);
  }
}

/** Returns a function that gives the time that is left of `timeoutMs`, at least 1 ms. */
function countdown(clock: Clock, timeoutMs: number | undefined): () => number | undefined {
  const startMs = clock.nowMs();
  return () =>
    timeoutMs === undefined ? undefined : Math.max(1, startMs + timeoutMs - clock.nowMs());
}
