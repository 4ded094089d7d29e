import { type Clock, EngineError, type Random, sleep, type Timer } from "@d-engine/core";
import { Watchdog } from "../../connections/operations/watchdog.js";
import { PROXY_LIMITS } from "../../connections/request-limits.js";
import type {
  ClientTransport,
  TransportFailure,
  TransportStream,
} from "../../protocol/client-transport.js";
import type { WatchInput, WatchOutput } from "../../protocol/watch-messages.js";
import { engineCodeOfSessionNumber } from "../../protocol/wire-errors.js";
import type { LeaderCache } from "../../routing/leader-cache.js";
import { ReconnectPace } from "../../routing/reconnect-pace.js";
import type { RemoteWatch } from "./remote-watch.js";

export interface WatchStreamSetup {
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  readonly cache: LeaderCache;
  /** Of the client: how long whoever asks whether a watch is there waits for a node. */
  readonly timeoutMs: number;
  /** The node at `address` has no room for this watch, which is no longer of this stream. */
  readonly onRefused: (watch: RemoteWatch, error: EngineError, address: string) => void;
  /** As `TransportStreamOptions` has it. */
  readonly revisionNow?: (() => Promise<number>) | undefined;
  /** Called every few seconds while there are watches. */
  readonly onLook?: (() => void) | undefined;
}

/** A node that has said nothing for half of this is asked for progress, and after all of it left. */
const silenceTimeoutMs = 10_000;
/** A watch that a node gave up comes back this much later. */
const overflowPauseMs = 100;
/**
 * A stream that a proxy cuts off is opened again, and creates all of its watches again. Those creations
 * must fit into one request with bytes to spare, or the stream would be cut off every time.
 */
const creationBytesMax = (PROXY_LIMITS.bytesMax * 3) / 4;

type Stream = TransportStream<WatchOutput, WatchInput>;

/**
 * Watches of one client, over one stream to one node. When the stream breaks they go on at the next
 * node, each behind what it has received. What a node says of one of them concerns that one alone:
 * what the retained history does not hold any more, what it may not see, and that there is no room.
 * Knows the network only as a `ClientTransport` (rule R21).
 */
export class WatchStream {
  readonly #setup: WatchStreamSetup;
  readonly #closed = new AbortController();
  readonly #watches = new Set<RemoteWatch>();
  readonly #watchdog: Watchdog;
  /** Ids are given anew for each creation, so that what comes late for an older one is known. */
  #idOf = new Map<RemoteWatch, number>();
  #byId = new Map<number, RemoteWatch>();
  #lastId = 0;
  #creationBytes = 0;
  #stream: Stream | undefined;
  #address = "";
  #running = false;
  /** Ends the rest between streams that no watch wants just now. */
  #wake: (() => void) | undefined;

  constructor(setup: WatchStreamSetup) {
    this.#setup = setup;
    this.#watchdog = new Watchdog({
      clock: setup.clock,
      silenceTimeoutMs,
      idleTimeoutMs: silenceTimeoutMs,
      bytesReceived: () => setup.transport.bytesReceived?.(this.#address),
      isOwed: () => this.#byId.size > 0,
      onQuiet: () => this.#askForProgress(),
      onSilent: () => this.#stream?.cancel(),
      onIdle: () => undefined,
      onLook: setup.onLook,
    });
  }

  get isEmpty(): boolean {
    return this.#watches.size === 0;
  }

  canCarry(watch: RemoteWatch): boolean {
    return this.isEmpty || this.#creationBytes + watch.creationBytes <= creationBytesMax;
  }

  /** Carries the watch from now on; a stream that is begun for it leads to the node behind `after`. */
  add(watch: RemoteWatch, after?: string): void {
    this.#watches.add(watch);
    this.#creationBytes += watch.creationBytes;
    watch.unserved(this.#setup.clock.nowMs());
    if (this.#running) this.resume(watch);
    else void this.#run(after);
  }

  /** Waits for no node any more; its watches are to be ended by whoever has made them. */
  close(): void {
    this.#closed.abort();
  }

  /** The reader is behind: nothing more for this watch, until `resume`. */
  park(watch: RemoteWatch): void {
    const id = this.#forget(watch);
    if (id !== undefined) this.#stream?.send({ kind: "cancel", id });
  }

  resume(watch: RemoteWatch): void {
    watch.unserved(this.#setup.clock.nowMs());
    this.#create(watch);
    this.#wake?.();
  }

  /** Nothing more of this watch, here. */
  release(watch: RemoteWatch): void {
    if (this.#watches.delete(watch)) this.#creationBytes -= watch.creationBytes;
    this.park(watch);
    if (this.#watches.size === 0) this.#stream?.cancel();
    this.#wake?.();
  }

  async #run(after: string | undefined): Promise<void> {
    this.#running = true;
    const { clock, transport, cache } = this.#setup;
    const { signal } = this.#closed;
    const pace = new ReconnectPace({ ...this.#setup, timeoutMs: Number.POSITIVE_INFINITY });
    pace.lost();
    if (after !== undefined) pace.beginBehind(after);
    this.#watchdog.start();
    while (this.#watches.size > 0) {
      await this.#wanted(pace);
      const address = pace.nextAddress(cache.addresses);
      const { revisionNow } = this.#setup;
      const bounds = { timeoutMs: this.#attemptTimeoutMs, signal, revisionNow };
      const stream = transport.open<"watch">(address, { kind: "watch" }, bounds);
      this.#address = address;
      this.#attach(stream);
      const expiry = this.#expireInTime(address);
      const failure = await this.#read(stream, pace);
      expiry?.cancel();
      this.#detach();
      if (this.#watches.size === 0) break;
      if (failure.kind === "refused" && failure.code === "UNAUTHENTICATED") {
        const error = new EngineError(failure.code, failure.message);
        for (const watch of [...this.#watches]) watch.fail(error);
        break;
      }
      if (failure.kind !== "unreachable") transport.unserved?.(address);
      this.#tellUnserved(failure);
      if (this.#watches.size === 0) break;
      const pauseMs = Math.min(pace.pauseMs() ?? 0, this.#patienceLeftMs);
      await sleep(clock, pauseMs, { signal }).catch(() => undefined);
    }
    this.#watchdog.stop();
    this.#running = false;
  }

  /** Waits while all readers are behind: a node that is asked for nothing says nothing. */
  async #wanted(pace: ReconnectPace): Promise<void> {
    while (this.#watches.size > 0 && [...this.#watches].every(({ isParked }) => isParked)) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
      pace.lost();
    }
  }

  async #read(stream: Stream, pace: ReconnectPace): Promise<TransportFailure> {
    let heard = false;
    for (;;) {
      const event = await stream.next();
      if (event.kind === "failed") {
        if (heard) pace.lost();
        return event.failure;
      }
      if (!heard) pace.reached();
      heard = true;
      this.#watchdog.heard();
      this.#dispatch(event.message);
      for (let more = stream.take?.(); more !== undefined; more = stream.take?.()) {
        this.#dispatch(more);
      }
    }
  }

  #dispatch(output: WatchOutput): void {
    const watch = this.#byId.get(output.id);
    if (watch === undefined) return; // of a watch that was canceled meanwhile
    if (output.kind === "canceled") this.#canceled(watch, output);
    else watch.take(output);
  }

  #canceled(
    watch: RemoteWatch,
    { code: number, message, oldestRevision }: Extract<WatchOutput, { kind: "canceled" }>,
  ): void {
    this.#forget(watch);
    const code = engineCodeOfSessionNumber(number) ?? "INVALID_RESPONSE";
    switch (code) {
      case "WATCH_BUFFER_OVERFLOW":
        // The history has what was dropped: nothing is lost as long as it reaches back.
        this.#setup.clock.setTimer(overflowPauseMs, () => this.#create(watch));
        break;
      case "RATE_LIMITED":
        // Of one too many; those that the node has taken have lost nothing by it.
        this.release(watch);
        this.#setup.onRefused(watch, new EngineError(code, message), this.#address);
        break;
      case "CLUSTER_UNAVAILABLE":
        // Says something about the node: all go on elsewhere.
        this.#stream?.cancel();
        break;
      default:
        watch.fail(new EngineError(code, message, { oldestRevision }));
    }
  }

  #attach(stream: Stream): void {
    this.#stream = stream;
    this.#watchdog.heard();
    for (const watch of this.#watches) this.#create(watch);
  }

  #detach(): void {
    this.#stream = undefined;
    const nowMs = this.#setup.clock.nowMs();
    for (const watch of this.#byId.values()) watch.unserved(nowMs);
    this.#idOf = new Map();
    this.#byId = new Map();
  }

  #create(watch: RemoteWatch): void {
    if (this.#stream === undefined || watch.isParked) return;
    if (!this.#watches.has(watch) || this.#idOf.has(watch)) return;
    this.#lastId += 1;
    this.#idOf.set(watch, this.#lastId);
    this.#byId.set(this.#lastId, watch);
    this.#stream.send(watch.creation(this.#lastId));
  }

  #forget(watch: RemoteWatch): number | undefined {
    const id = this.#idOf.get(watch);
    this.#idOf.delete(watch);
    if (id !== undefined) this.#byId.delete(id);
    return id;
  }

  #askForProgress(): void {
    const [id] = this.#byId.keys();
    if (id !== undefined) this.#stream?.send({ kind: "progress", id });
  }

  /** Ends watches whose time is over while a node is tried: others may have more patience with it. */
  #expireInTime(address: string): Timer | undefined {
    const leftMs = this.#patienceLeftMs;
    if (leftMs === Number.POSITIVE_INFINITY) return undefined;
    return this.#setup.clock.setTimer(Math.max(1, leftMs), () =>
      this.#tellUnserved({ message: `${address}: no answer yet` }),
    );
  }

  /** Watches wait for a node for as long as it takes; those that were told otherwise end. */
  #tellUnserved({ message }: Pick<TransportFailure, "message">): void {
    const { clock, timeoutMs } = this.#setup;
    const nowMs = clock.nowMs();
    for (const watch of [...this.#watches]) {
      const { sinceMs, untilMs } = watch.patience(timeoutMs) ?? { sinceMs: nowMs };
      const within = `no node has served this watch for ${Math.round(nowMs - sinceMs)} ms`;
      const error = new EngineError("CLUSTER_UNAVAILABLE", `${within}; at last ${message}`);
      if (untilMs !== undefined && nowMs >= untilMs) watch.fail(error);
      else watch.unserved(nowMs, error);
    }
  }

  /**
   * Half of what is left: a node that does not answer leaves time for another. It goes by the watch that waits
   * longest, or those that wait shortly, one after the other, would leave no node the time to answer.
   */
  get #attemptTimeoutMs(): number {
    const { clock, timeoutMs } = this.#setup;
    let leftMs = 0;
    for (const watch of this.#watches) {
      const untilMs = watch.patience(timeoutMs)?.untilMs ?? Number.POSITIVE_INFINITY;
      leftMs = Math.max(leftMs, untilMs - clock.nowMs());
    }
    return Math.max(1, Math.min(timeoutMs, leftMs) / 2);
  }

  /** Of the watch that waits least. */
  get #patienceLeftMs(): number {
    const { clock, timeoutMs } = this.#setup;
    let untilMs = Number.POSITIVE_INFINITY;
    for (const watch of this.#watches) {
      untilMs = Math.min(untilMs, watch.patience(timeoutMs)?.untilMs ?? untilMs);
    }
    return Math.max(0, untilMs - clock.nowMs());
  }
}
