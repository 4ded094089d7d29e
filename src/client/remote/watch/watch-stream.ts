import { EngineError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Random } from "../../../base/ports/random.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import { Watchdog } from "../../connections/operations/watchdog.ts";
import { PROXY_LIMITS } from "../../connections/request-limits.ts";
import type {
  ClientTransport,
  TransportFailure,
  TransportStream,
} from "../../protocol/client-transport.ts";
import type { WatchInput, WatchOutput } from "../../protocol/watch-messages.ts";
import { engineCodeOfSessionNumber } from "../../protocol/wire-errors.ts";
import type { LeaderCache } from "../../routing/leader-cache.ts";
import { ReconnectPace } from "../../routing/reconnect-pace.ts";
import type { RemoteWatch } from "./remote-watch.ts";

export interface WatchStreamSetup {
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  readonly cache: LeaderCache;
  /** The client's timeout, which limits how long `ready` waits for a node. */
  readonly timeoutMs: number;
  /** See `ClientPorts.pausedUntilMs`. */
  readonly pausedUntilMs?: (() => number) | undefined;
  /** See `ClientPorts.onStalled`. */
  readonly onStalled?: (() => void) | undefined;
  /** Called after a watch is removed from this stream because the node has no capacity for it. */
  readonly onRefused: (watch: RemoteWatch, error: EngineError, address: string) => void;
  /** See `TransportStreamOptions.revisionNow`. */
  readonly revisionNow?: (() => Promise<number>) | undefined;
  /** Called every few seconds while there are watches. */
  readonly onTick?: (() => void) | undefined;
}

/** After this much silence, switch to another node. Progress is requested halfway through. */
const silenceTimeoutMs = 10_000;
/** Delay before recreating a watch that the node canceled for buffer overflow. */
const overflowPauseMs = 100;
/**
 * When a proxy cuts off a stream, the new stream recreates all its watches. Those create requests
 * must fit in one HTTP/2 request with some margin, or the stream would be cut off every time.
 */
const creationBytesMax = (PROXY_LIMITS.bytesMax * 3) / 4;

type Stream = TransportStream<WatchOutput, WatchInput>;

/**
 * Carries a client's watches over one stream to one node. If the stream breaks, each watch resumes
 * on the next node after its last received revision. Compaction, permission and capacity errors
 * affect only the watch concerned.
 */
export class WatchStream {
  readonly #setup: WatchStreamSetup;
  readonly #closed = new AbortController();
  readonly #watches = new Set<RemoteWatch>();
  readonly #watchdog: Watchdog;
  /** Each create request gets a new id, so late messages for an earlier one can be ignored. */
  #idOf = new Map<RemoteWatch, number>();
  #byId = new Map<number, RemoteWatch>();
  #lastId = 0;
  #creationBytes = 0;
  #stream: Stream | undefined;
  #address = "";
  #running = false;
  /** Wakes the reconnect loop, which sleeps while all watches are parked. */
  #wake: (() => void) | undefined;

  constructor(setup: WatchStreamSetup) {
    this.#setup = setup;
    this.#watchdog = new Watchdog({
      clock: setup.clock,
      silenceTimeoutMs,
      idleTimeoutMs: silenceTimeoutMs,
      bytesReceived: () => setup.transport.bytesReceived?.(this.#address),
      hasPendingCalls: () => this.#byId.size > 0,
      onQuiet: () => this.#askForProgress(),
      onSilent: () => this.#stream?.cancel(),
      onIdle: () => undefined,
      onTick: () => {
        setup.onTick?.();
        if (setup.onStalled && this.#nextExpiryMs !== Number.POSITIVE_INFINITY) setup.onStalled();
      },
    });
  }

  get isEmpty(): boolean {
    return this.#watches.size === 0;
  }

  canCarry(watch: RemoteWatch): boolean {
    return this.isEmpty || this.#creationBytes + watch.creationBytes <= creationBytesMax;
  }

  /**
   * Adds a watch. If this opens the stream, the stream connects to the node that follows `after`.
   */
  add(watch: RemoteWatch, after?: string): void {
    this.#watches.add(watch);
    this.#creationBytes += watch.creationBytes;
    watch.unserved(this.#setup.clock.nowMs());
    if (this.#running) this.resume(watch);
    else void this.#run(after);
  }

  /** Stops reconnecting. The owner must end the watches itself. */
  close(): void {
    this.#closed.abort();
  }

  /** Stops delivery to a watch whose consumer is lagging, until `resume`. */
  park(watch: RemoteWatch): void {
    const id = this.#forget(watch);
    if (id !== undefined) this.#stream?.send({ kind: "cancel", id });
  }

  resume(watch: RemoteWatch): void {
    watch.unserved(this.#setup.clock.nowMs());
    this.#create(watch);
    this.#wake?.();
  }

  /** Removes a watch from this stream. */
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
    if (after !== undefined) pace.startAfter(after);
    this.#watchdog.start();
    while (this.#watches.size > 0) {
      await this.#waitForActiveWatch(pace);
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
      this.#reportUnserved(failure);
      if (this.#watches.size === 0) break;
      const pauseMs = Math.min(pace.pauseMs() ?? 0, this.#nextExpiryMs);
      await sleep(clock, pauseMs, { signal }).catch(() => undefined);
    }
    this.#watchdog.stop();
    this.#running = false;
  }

  /** Waits while all watches are parked, since a stream without watches would get no response. */
  async #waitForActiveWatch(pace: ReconnectPace): Promise<void> {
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
    if (watch === undefined) return; // late message for a canceled watch
    if (output.kind === "canceled") this.#canceled(watch, output);
    else watch.receive(output);
  }

  #canceled(
    watch: RemoteWatch,
    { code: number, message, oldestRevision }: Extract<WatchOutput, { kind: "canceled" }>,
  ): void {
    this.#forget(watch);
    const code = engineCodeOfSessionNumber(number) ?? "INVALID_RESPONSE";
    switch (code) {
      case "WATCH_BUFFER_OVERFLOW":
        // Recreate the watch, which replays the dropped events unless they have been compacted.
        this.#setup.clock.setTimer(overflowPauseMs, () => this.#create(watch));
        break;
      case "RATE_LIMITED":
        // Only this watch was rejected. Those already accepted keep running.
        this.release(watch);
        this.#setup.onRefused(watch, new EngineError(code, message), this.#address);
        break;
      case "CLUSTER_UNAVAILABLE":
        // The node itself is unavailable, so move all watches to another node.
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

  /**
   * Fails watches that time out during a connection attempt. The attempt continues for the others.
   */
  #expireInTime(address: string): Timer | undefined {
    const leftMs = this.#nextExpiryMs;
    if (leftMs === Number.POSITIVE_INFINITY) return undefined;
    return this.#setup.clock.setTimer(Math.max(1, leftMs), () =>
      this.#reportUnserved({ message: `${address}: no response yet` }),
    );
  }

  /** Records the failure on each watch, and ends those whose timeout has elapsed. */
  #reportUnserved({ message }: Pick<TransportFailure, "message">): void {
    const nowMs = this.#setup.clock.nowMs();
    for (const watch of [...this.#watches]) {
      const { sinceMs, untilMs } = this.#waitPeriodOf(watch) ?? { sinceMs: nowMs };
      const within = `no node has served this watch for ${Math.round(nowMs - sinceMs)} ms`;
      const error = new EngineError("CLUSTER_UNAVAILABLE", `${within}; last error: ${message}`);
      if (untilMs !== undefined && nowMs >= untilMs) watch.fail(error);
      else watch.unserved(nowMs, error);
    }
  }

  /**
   * Half the remaining time, so that an unresponsive node leaves time to try another. Uses the
   * latest of the watches' deadlines; otherwise a series of watches with short timeouts would never
   * give any node enough time to respond.
   */
  get #attemptTimeoutMs(): number {
    const { clock, timeoutMs } = this.#setup;
    let leftMs = 0;
    for (const watch of this.#watches) {
      const untilMs = this.#waitPeriodOf(watch)?.untilMs ?? Number.POSITIVE_INFINITY;
      leftMs = Math.max(leftMs, untilMs - clock.nowMs());
    }
    return Math.max(1, Math.min(timeoutMs, leftMs) / 2);
  }

  #waitPeriodOf(watch: RemoteWatch): ReturnType<RemoteWatch["waitPeriod"]> {
    return watch.waitPeriod(this.#setup.timeoutMs, this.#setup.pausedUntilMs?.());
  }

  /** Time until the earliest watch deadline. */
  get #nextExpiryMs(): number {
    const { clock } = this.#setup;
    let untilMs = Number.POSITIVE_INFINITY;
    for (const watch of this.#watches) {
      untilMs = Math.min(untilMs, this.#waitPeriodOf(watch)?.untilMs ?? untilMs);
    }
    return Math.max(0, untilMs - clock.nowMs());
  }
}
