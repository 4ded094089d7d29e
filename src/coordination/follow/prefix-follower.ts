import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Backoff } from "../../base/timing/backoff.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { KeyRecord, Watch, WatchEvent } from "../../client/api/watch-types.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { type RecipePorts, scopeOf } from "../recipe-ports.ts";

/** The change to one key between two reported states. */
export interface RecordChange {
  /** The key, one character per byte. */
  readonly key: string;
  readonly before: KeyRecord | undefined;
  readonly after: KeyRecord | undefined;
}

/** The prefix to follow and the callbacks to notify. */
export interface FollowerSetup {
  readonly ports: RecipePorts;
  readonly prefix: string;
  /** Limits on the key count and the total bytes. Exceeding either causes `RATE_LIMITED`. */
  readonly entriesMax: number;
  readonly bytesMax: number;
  /**
   * Called synchronously whenever the records advance to `revision`, including the initial load.
   */
  readonly onChanges: (changes: readonly RecordChange[], revision: number) => void;
  /** Called when the watch is established or temporarily lost. */
  readonly onLiveChange: (isLive: boolean) => void;
  /** Called when the follower stops because of an error. */
  readonly onFailure: (error: unknown) => void;
  /**
   * Called instead of `onFailure` while a limit is exceeded. The follower then keeps its records,
   * checks again after each delay, and calls `onChanges` once the keys fit.
   */
  readonly onOverLimit?: (error: EngineError) => void;
  /** Returns whether to retry after an error that would stop the follower. */
  readonly outlasts?: (error: unknown) => boolean;
  /** Called instead of `onFailure` when the engine is closed, which is a normal end. */
  readonly onEngineClose?: () => void;
  /**
   * Called when the node has no capacity for the watch. The follower then rereads the keys after
   * each pause. Without this callback, it emits a warning and only retries the watch.
   */
  readonly onNoWatch?: (error: EngineError) => void;
}

/** Keys per page. */
const pageLimit = 1_000;

/**
 * Mirrors the records under a prefix: reads them once, then keeps them up to date with a watch.
 * Each revision is applied atomically. A lost watch resumes after the last applied revision. If
 * that revision has been compacted, the follower rereads everything at one revision and swaps it in
 * atomically, keeping the old state until then. It never exposes a partial state.
 */
export class PrefixFollower {
  readonly #setup: FollowerSetup;
  readonly #closing = new AbortController();
  readonly #backoff: Backoff;
  #records = new Map<string, KeyRecord>();
  #bytes = 0;
  /** Revision of the current records, or `undefined` before the first read. */
  #revision: number | undefined;
  #mustRead = true;
  /** Whether the lack of a watch has been reported since the last watch was established. */
  #hasReported = false;
  /** Set while a limit is exceeded. `keys` is the fingerprint of the keys that were last too large. */
  #excess: { keys?: string } | undefined;

  constructor(setup: FollowerSetup) {
    this.#setup = setup;
    this.#backoff = retryBackoff(setup.ports.clock);
    void this.#run();
  }

  get records(): ReadonlyMap<string, KeyRecord> {
    return this.#records;
  }

  /** The total size of the keys and values. */
  get bytes(): number {
    return this.#bytes;
  }

  get revision(): number | undefined {
    return this.#revision;
  }

  /** Stops following. No callbacks run afterward. Idempotent. */
  close(): void {
    this.#closing.abort();
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      try {
        if (this.#excess !== undefined && !(await this.#readIfChanged(this.#excess))) {
          await this.#pause();
          continue;
        }
        if (this.#mustRead) await this.#read();
        if (!this.#isClosed) await this.#watch();
      } catch (error) {
        if (this.#isClosed) return;
        this.#setup.onLiveChange(false);
        const { onOverLimit } = this.#setup;
        if (error instanceof LimitExceededError && onOverLimit !== undefined) {
          this.#excess ??= {};
          this.#mustRead = true;
          onOverLimit(new EngineError("RATE_LIMITED", error.message));
        } else if (isEngineError(error, "COMPACTED")) this.#mustRead = true;
        else if (!isPassing(error) && !this.#setup.outlasts?.(error)) return this.#fail(error);
        else if (!this.#mustRead && isEngineError(error, "RATE_LIMITED")) this.#lacksWatch(error);
        await this.#pause();
      }
    }
  }

  #lacksWatch(error: EngineError): void {
    const { prefix, onNoWatch } = this.#setup;
    this.#mustRead = onNoWatch !== undefined;
    if (this.#hasReported) return;
    this.#hasReported = true;
    const message = `cannot follow the keys under ${prefix} for now: ${error.message}`;
    if (onNoWatch === undefined) process.emitWarning(message, { code: "D_ENGINE_WATCH" });
    else onNoWatch(error);
  }

  /**
   * Resolves to whether the records were read. Looks at the keys first, so that values that are too
   * large are not loaded again and again.
   */
  async #readIfChanged(excess: { keys?: string }): Promise<boolean> {
    const { ports, prefix, entriesMax } = this.#setup;
    const options = { limit: pageLimit, keysOnly: true, signal: this.#closing.signal };
    let [count, newest] = [0, 0];
    for await (const page of ports.client.pages({ prefix }, options)) {
      if (page.count > entriesMax) return false;
      count += page.entries.length;
      for (const { modRevision } of page.entries) newest = Math.max(newest, modRevision);
    }
    const keys = `${count} up to ${newest}`;
    if (keys === excess.keys) return false;
    try {
      await this.#read();
    } catch (error) {
      if (error instanceof LimitExceededError) excess.keys = keys;
      throw error;
    }
    this.#excess = undefined;
    return true;
  }

  /**
   * Reads all records at one revision. The read is linearizable, so the state never moves backward.
   */
  async #read(): Promise<void> {
    const { ports, prefix, entriesMax } = this.#setup;
    const records = new Map<string, KeyRecord>();
    let [revision, bytes] = [0, 0];
    const options = { limit: pageLimit, consistency: "linearizable" } as const;
    const { signal } = this.#closing;
    for await (const page of ports.client.pages({ prefix }, { ...options, signal })) {
      if (this.#isClosed) return;
      if (page.count > entriesMax) throw this.#limitExceeded(`${page.count} keys`);
      revision = page.revision;
      for (const record of page.entries) {
        records.set(keyString(record.key), record);
        bytes += sizeOf(record);
      }
      this.#checkSize(records.size, bytes);
    }
    const changes = differences(this.#records, records);
    this.#records = records;
    this.#bytes = bytes;
    this.#revision = revision;
    this.#mustRead = false;
    this.#setup.onChanges(changes, revision);
  }

  async #watch(): Promise<void> {
    const { ports, prefix } = this.#setup;
    const revision = this.#revision ?? 0;
    const { signal } = this.#closing;
    const options = { fromRevision: revision + 1, signal, timeoutMs: unservedMs };
    const watch = ports.client.watch({ prefix }, options);
    watch.ready().then(
      () => this.#setLive(true),
      () => undefined, // the loop below throws the same error
    );
    try {
      for await (const batch of watch) {
        if (this.#isClosed) return;
        this.#backoff.reset();
        this.#applyEvents(batch.events, batch.revision);
      }
    } finally {
      this.#skipTo(watch);
    }
    if (this.#isClosed) return;
    throw new EngineError("CLOSED", `the client was closed, so ${prefix} is no longer followed`);
  }

  /** Skips revisions known to have no events, so the next watch does not need their history. */
  #skipTo(watch: Watch): void {
    this.#revision = Math.max(this.#revision ?? 0, watch.revision);
  }

  #applyEvents(events: readonly WatchEvent[], revision: number): void {
    const changes = new Map<string, RecordChange>();
    for (const event of events) {
      const after = event.kind === "put" ? event.record : undefined;
      const key = keyString(event.kind === "put" ? event.record.key : event.key);
      changes.set(key, { key, before: this.#records.get(key), after });
    }
    let [count, bytes] = [this.#records.size, this.#bytes];
    for (const { before, after } of changes.values()) {
      count += Number(after !== undefined) - Number(before !== undefined);
      bytes += sizeOf(after) - sizeOf(before);
    }
    // The records must stay as they were last reported, because the next read is compared with them.
    this.#checkSize(count, bytes);
    for (const event of events) {
      if (event.kind === "put") this.#records.set(keyString(event.record.key), event.record);
      else this.#records.delete(keyString(event.key));
    }
    this.#bytes = bytes;
    this.#revision = revision;
    this.#setup.onChanges([...changes.values()], revision);
  }

  #checkSize(count: number, bytes: number): void {
    const { entriesMax, bytesMax } = this.#setup;
    if (count > entriesMax) throw this.#limitExceeded(`${count} keys`);
    if (bytes > bytesMax) throw this.#limitExceeded(`${bytes} bytes`);
  }

  #limitExceeded(what: string): LimitExceededError {
    const { prefix, entriesMax, bytesMax } = this.#setup;
    return new LimitExceededError(
      `found ${what} under ${prefix}, but the limits are entriesMax = ${entriesMax} and ` +
        `bytesMax = ${bytesMax}; raise them or use a longer prefix`,
    );
  }

  #setLive(isLive: boolean): void {
    this.#hasReported = false;
    if (!this.#isClosed) this.#setup.onLiveChange(isLive);
  }

  async #pause(): Promise<void> {
    const { signal } = this.#closing;
    // `close` interrupts the delay, and the loop then exits.
    await sleep(this.#setup.ports.clock, this.#backoff.nextMs(), { signal, ref: false }).catch(
      () => undefined,
    );
  }

  #fail(error: unknown): void {
    this.close();
    const { ports, onEngineClose } = this.#setup;
    const isClosing = scopeOf(ports.client)?.stopReason !== undefined;
    if (onEngineClose !== undefined && isClosing && isEngineError(error, "CLOSED")) {
      onEngineClose();
      return;
    }
    const isOwn = error instanceof LimitExceededError;
    this.#setup.onFailure(isOwn ? new EngineError("RATE_LIMITED", error.message) : error);
  }
}

/** The state is reported as stale after this long without a reachable node. */
const unservedMs = 5_000;

/** Distinct from a node's `RATE_LIMITED` error, because a retry cannot fix this one. */
class LimitExceededError extends Error {}

/** Maps each byte to one character, so that the strings sort like the keys. */
export function keyString(key: Uint8Array): string {
  return String.fromCharCode(...key);
}

function sizeOf(record: KeyRecord | undefined): number {
  return record === undefined ? 0 : record.key.length + record.value.length;
}

function differences(
  earlier: ReadonlyMap<string, KeyRecord>,
  later: ReadonlyMap<string, KeyRecord>,
): RecordChange[] {
  const changes: RecordChange[] = [];
  for (const [key, after] of later) {
    const before = earlier.get(key);
    if (before?.modRevision !== after.modRevision) changes.push({ key, before, after });
  }
  for (const [key, before] of earlier) {
    if (!later.has(key)) changes.push({ key, before, after: undefined });
  }
  return changes;
}
