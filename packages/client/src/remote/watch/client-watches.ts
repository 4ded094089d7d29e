import { EngineError, type Timer } from "@d-engine/core";
import type { KeySelection } from "../../api/key-selection.js";
import { spanOf } from "../../api/key-selection.js";
import type { Watch, WatchOptions } from "../../api/watch-types.js";
import { RemoteWatch, type WatchHost } from "./remote-watch.js";
import { WatchStream, type WatchStreamSetup } from "./watch-stream.js";

/** Watches of one client; more are refused with `RATE_LIMITED`. */
export const watchesMax = 10_000;

/** Pauses of a watch that was refused double from the first to the last, drawn from the upper half. */
const pauseFirstMs = 50;
const pauseMaxMs = 5_000;
/**
 * How long a watch that was served before may find no room. Above the time after which a node gives up
 * a connection that is gone, and with it the places of the watches that this client had there.
 */
const comebackMs = 60_000;

/**
 * All watches of one client. They share one stream, which goes from node to node. One for which a node
 * has no room is the only one to hear of it: it is tried again after a while, in a stream of its own to
 * the next node where there is one, and until it is served `refusal` says what is in its way.
 */
export class ClientWatches implements WatchHost {
  readonly #setup: Omit<WatchStreamSetup, "onRefused">;
  /** Usually one. More are used for watches that a node refused, or that do not fit into a request. */
  readonly #streams: (WatchStream | undefined)[] = [];
  /** Where each watch is carried, or what ends its rest. */
  readonly #places = new Map<RemoteWatch, WatchStream | Timer>();
  #closed = false;

  constructor(setup: Omit<WatchStreamSetup, "onRefused">) {
    this.#setup = setup;
  }

  /**
   * @throws EngineError `CLOSED`, `INVALID_REQUEST` for what cannot be watched, and `RATE_LIMITED`
   *   beyond `watchesMax`
   */
  watch(selection: KeySelection, options: WatchOptions = {}): Watch {
    if (this.#closed) throw new EngineError("CLOSED", "the client is closed");
    options.signal?.throwIfAborted();
    const span = spanOf(selection);
    checkFrom(options.fromRevision);
    checkPatience(options.timeoutMs);
    if (this.#places.size >= watchesMax) {
      const message = `${watchesMax} watches are open in this client; close some`;
      throw new EngineError("RATE_LIMITED", message);
    }
    const watch = new RemoteWatch(span, options, this);
    const inUse = this.#streams.findIndex((stream) => stream?.isEmpty === false);
    this.#carry(watch, Math.max(0, inUse));
    return watch;
  }

  /** Ends all watches. Idempotent. */
  close(): void {
    this.#closed = true;
    for (const stream of this.#streams) stream?.close();
    for (const watch of [...this.#places.keys()]) watch.fail(undefined);
  }

  park(watch: RemoteWatch): void {
    this.#streamOf(watch)?.park(watch);
  }

  resume(watch: RemoteWatch): void {
    this.#streamOf(watch)?.resume(watch);
  }

  release(watch: RemoteWatch): void {
    const place = this.#places.get(watch);
    this.#places.delete(watch);
    if (place instanceof WatchStream) place.release(watch);
    else place?.cancel();
  }

  #streamOf(watch: RemoteWatch): WatchStream | undefined {
    const place = this.#places.get(watch);
    return place instanceof WatchStream ? place : undefined;
  }

  #carry(watch: RemoteWatch, first: number, after?: string): void {
    let at = first;
    while (this.#streams[at]?.canCarry(watch) === false) at += 1;
    const stream = this.#streams[at] ?? this.#newStream(at);
    this.#places.set(watch, stream);
    stream.add(watch, after);
  }

  #newStream(at: number): WatchStream {
    const stream = new WatchStream({
      ...this.#setup,
      onRefused: (watch, error, address) => this.#refused(watch, error, { at, address }),
    });
    this.#streams[at] = stream;
    return stream;
  }

  /** The watch rests, and goes on at another node; with a single one there, in the same stream. */
  #refused(watch: RemoteWatch, error: EngineError, from: { at: number; address: string }): void {
    const { clock, random, cache, timeoutMs } = this.#setup;
    const nowMs = clock.nowMs();
    const { sinceMs, count } = watch.refused(error, nowMs);
    const patienceMs = watch.hasBegun ? Math.max(timeoutMs, comebackMs) : timeoutMs;
    const leftMs = sinceMs + patienceMs - nowMs;
    if (leftMs <= 0) {
      const within = `no node has had room for another watch for ${patienceMs} ms`;
      watch.fail(new EngineError("RATE_LIMITED", `${within}; at last ${error.message}`));
      return;
    }
    const ceilingMs = Math.min(pauseMaxMs, pauseFirstMs * 2 ** Math.min(count - 1, 16));
    const pauseMs = Math.min(leftMs, (ceilingMs / 2) * (1 + random.next()));
    const next = (from.at + 1) % Math.max(1, cache.addresses.length);
    const timer = clock.setTimer(pauseMs, () => {
      this.#carry(watch, next, next === from.at ? undefined : from.address);
    });
    this.#places.set(watch, timer);
  }
}

function checkPatience(timeoutMs: number | undefined): void {
  if (timeoutMs === undefined || timeoutMs > 0) return;
  throw new EngineError("INVALID_REQUEST", `timeoutMs must be greater than 0, got ${timeoutMs}`);
}

function checkFrom(revision: number | undefined): void {
  if (revision === undefined || (Number.isSafeInteger(revision) && revision >= 1)) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `fromRevision must be an integer, 1 or more, got ${revision}`,
  );
}
