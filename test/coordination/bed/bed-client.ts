import { EngineError } from "../../../src/base/errors.ts";
import { spanOf } from "../../../src/client/api/key-selection.ts";
import { PrimaryClient } from "../../../src/client/api/sessions/primary-client.ts";
import type {
  CallOptions,
  KeySelection,
  ReadOptions,
  Watch,
  WatchOptions,
} from "../../../src/client/index.ts";
import type { WriteOutcome } from "../../../src/store/kv/write-outcome.ts";
import type { KvCommand, KvQuery, KvQueryResult } from "../../../src/wire/codec/kv-command.ts";
import { decodeWriteCommand } from "../../../src/wire/codec/write-command-decoder.ts";
import { BedWatch } from "./bed-watch.ts";
import { ClientClock } from "./client-clock.ts";
import type { StoreBed } from "./store-bed.ts";

/** The simulated network delays of one call. */
export interface Fate {
  /** Milliseconds until the request reaches the store, or `undefined` if it is lost. */
  readonly thereMs: number | undefined;
  /** Milliseconds until the response arrives, or `undefined` if it is lost. */
  readonly backMs: number | undefined;
}

/** The kind of a client call, as tests see it. */
export type CallKind = KvCommand["kind"] | KvQuery["kind"] | "put" | "delete" | "compareAndSwap";

const noFaults: Fate = { thereMs: 1, backMs: 1 };
/** Default timeout of a call. */
const timeoutDefaultMs = 5_000;

/**
 * Simulates one process and its client. `fate` delays or drops each request and response, and
 * nothing gets through while the client is cut off. An unanswered write fails with
 * `OUTCOME_UNKNOWN` and may still arrive later.
 */
export class BedClient extends PrimaryClient {
  declare readonly clock: ClientClock;
  readonly id: number;
  /** Every call made so far, in order. */
  readonly calls: CallKind[] = [];
  /** Chooses the delays and losses of each call. */
  fate: (kind: CallKind) => Fate = () => noFaults;
  readonly #bed: StoreBed;
  readonly #watches = new Set<BedWatch>();
  #isCut = false;

  constructor(bed: StoreBed, id: number) {
    super({
      clock: new ClientClock(bed.clock),
      write: (command, finish, options) =>
        this.#write(command, options).then((outcome) => finish({ detail: undefined, ...outcome })),
      query: (query, options) => this.#query(query, options),
      read: async (keys, options) => {
        const found = await Promise.all(keys.map((key) => this.range(key, options)));
        return found.map(({ entries }) => entries[0]?.value);
      },
      scan: async (prefix, options) => {
        const { entries, revision } = await this.range({ prefix }, options);
        return { entries, revision };
      },
      watch: (selection, options) => this.#watch(selection, options),
      members: notHere,
      leaderId: notHere,
      membership: notHere,
      close: async () => {
        for (const watch of [...this.#watches]) watch.break(undefined);
      },
    });
    this.#bed = bed;
    this.id = id;
  }

  get isCut(): boolean {
    return this.#isCut || this.#bed.isDown;
  }

  /** Number of open watches. */
  get watches(): number {
    return this.#watches.size;
  }

  /** Drops all traffic in both directions. */
  cut(): void {
    this.#isCut = true;
  }

  heal(): void {
    this.#isCut = false;
    this.pumpWatches();
  }

  /** Makes the watches check for new events. */
  pumpWatches(): void {
    for (const watch of [...this.#watches]) watch.pump();
  }

  /** Freezes the process, as if its event loop were blocked, until `resume`. */
  stop(): void {
    this.clock.stop();
  }

  resume(arrange?: <T>(due: T[]) => T[]): void {
    this.clock.resume(arrange);
  }

  /** Fails all watches, as the real client does after a long outage or a compaction. */
  breakWatches(error: EngineError): void {
    for (const watch of [...this.#watches]) watch.break(error);
  }

  #write(command: Uint8Array, options: CallOptions | undefined): Promise<WriteOutcome> {
    const { kind } = decodeWriteCommand(command);
    if (kind === "none") throw new Error("the command has no kind");
    return this.#call(kind, "OUTCOME_UNKNOWN", () => this.#bed.apply(command), options);
  }

  #query(query: KvQuery, options: ReadOptions | undefined): Promise<KvQueryResult> {
    const ask = () => this.#bed.query(query, options?.consistency);
    return this.#call(query.kind, "CLUSTER_UNAVAILABLE", ask, options);
  }

  #watch(selection: KeySelection, options: WatchOptions): Watch {
    const watch = new BedWatch(spanOf(selection), options, {
      open: (spec) => this.#bed.watch(spec),
      clock: this.clock,
      isCut: () => this.isCut,
      onEnd: (ended) => this.#watches.delete(ended),
    });
    this.#watches.add(watch);
    return watch.reader;
  }

  #call<T>(
    kind: CallKind,
    silence: "OUTCOME_UNKNOWN" | "CLUSTER_UNAVAILABLE",
    serve: () => T,
    { signal, timeoutMs = timeoutDefaultMs }: CallOptions = {},
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      this.calls.push(kind);
      const end = (settle: () => void): void => {
        deadline.cancel();
        signal?.removeEventListener("abort", onAbort);
        settle();
      };
      const onAbort = (): void => end(() => reject(signal?.reason));
      signal?.addEventListener("abort", onAbort, { once: true });
      const deadline = this.clock.setTimer(timeoutMs, () => {
        end(() => reject(new EngineError(silence, `no response to ${kind} in ${timeoutMs} ms`)));
      });
      void this.#travel(this.fate(kind), serve, end, resolve, reject);
    });
  }

  async #travel<T>(
    { thereMs, backMs }: Fate,
    serve: () => T,
    end: (settle: () => void) => void,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
  ): Promise<void> {
    const { clock } = this.#bed;
    const pass = (ms: number) => new Promise<void>((done) => void clock.setTimer(ms, done));
    // A request in flight is dropped only if the client is cut off, not if it is frozen.
    if (thereMs === undefined || this.isCut) return;
    await pass(thereMs);
    if (this.isCut) return;
    let settle: () => void;
    try {
      const value = serve();
      settle = () => resolve(value);
    } catch (error) {
      settle = () => reject(error);
    }
    if (backMs === undefined) return;
    await pass(backMs);
    if (!this.isCut) this.clock.setTimer(0, () => end(settle));
  }
}

function notHere(): never {
  throw new Error("recipes do not use the membership API");
}
