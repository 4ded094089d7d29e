import { EngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import { type KeySelection, spanOf } from "../../api/key-selection.ts";
import type { StreamOwner } from "../../api/single-reader.ts";
import type { Watch, WatchOptions } from "../../api/watch-types.ts";
import { RemoteWatch, type WatchHost } from "./remote-watch.ts";
import { WatchStream, type WatchStreamSetup } from "./watch-stream.ts";

/** Maximum number of watches per client. More are rejected with `RATE_LIMITED`. */
export const watchesMax = 10_000;

/** Exponential backoff, with jitter, for a watch that a node rejected. */
const pauseFirstMs = 50;
const pauseMaxMs = 5_000;
/**
 * How long a previously running watch keeps retrying when nodes are at capacity. This is longer
 * than a node takes to drop a dead connection and free this client's old watch slots.
 */
const resumeTimeoutMs = 60_000;

/**
 * Manages all watches of a client. They share one stream, which fails over between nodes. If a node
 * has no capacity for a watch, only that watch is affected: it backs off and retries on a separate
 * stream to the next node, if there is one. Meanwhile, its `refusal` gives the reason.
 */
export class ClientWatches implements WatchHost {
  readonly #setup: Omit<WatchStreamSetup, "onRefused">;
  /** Usually one stream. Extra streams carry watches that were rejected or did not fit. */
  readonly #streams: (WatchStream | undefined)[] = [];
  /** The stream that carries each watch, or its retry timer while it is backing off. */
  readonly #assignments = new Map<RemoteWatch, WatchStream | Timer>();
  readonly #watchesMax: number;
  #closed = false;

  constructor(setup: Omit<WatchStreamSetup, "onRefused">, max = watchesMax) {
    this.#setup = setup;
    this.#watchesMax = max;
  }

  /**
   * @throws EngineError `CLOSED`, `INVALID_REQUEST` for invalid arguments, or `RATE_LIMITED` if
   *   `watchesMax` watches are already open
   */
  watch(selection: KeySelection, options: WatchOptions, owner?: StreamOwner): Watch {
    if (this.#closed) throw new EngineError("CLOSED", "the client is closed");
    const span = spanOf(selection);
    checkWatchTimeout(options.timeoutMs);
    if (this.#assignments.size >= this.#watchesMax) {
      const message = `this client already has ${this.#watchesMax} open watches; close some first`;
      throw new EngineError("RATE_LIMITED", message);
    }
    const watch = new RemoteWatch(span, options, this, owner);
    const inUse = this.#streams.findIndex((stream) => stream?.isEmpty === false);
    this.#carry(watch, Math.max(0, inUse));
    return watch;
  }

  /** Ends all watches. Idempotent. */
  close(): void {
    this.#closed = true;
    for (const stream of this.#streams) stream?.close();
    for (const watch of [...this.#assignments.keys()]) watch.close();
  }

  park(watch: RemoteWatch): void {
    this.#streamOf(watch)?.park(watch);
  }

  resume(watch: RemoteWatch): void {
    this.#streamOf(watch)?.resume(watch);
  }

  release(watch: RemoteWatch): void {
    const place = this.#assignments.get(watch);
    this.#assignments.delete(watch);
    if (place instanceof WatchStream) place.release(watch);
    else place?.cancel();
  }

  #streamOf(watch: RemoteWatch): WatchStream | undefined {
    const place = this.#assignments.get(watch);
    return place instanceof WatchStream ? place : undefined;
  }

  #carry(watch: RemoteWatch, first: number, after?: string): void {
    let at = first;
    while (this.#streams[at]?.canCarry(watch) === false) at += 1;
    const stream = this.#streams[at] ?? this.#newStream(at);
    this.#assignments.set(watch, stream);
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

  /** Retries the watch after a backoff, on the next node if there is more than one. */
  #refused(watch: RemoteWatch, error: EngineError, from: { at: number; address: string }): void {
    const { clock, random, cache, timeoutMs } = this.#setup;
    const nowMs = clock.nowMs();
    const { sinceMs, count } = watch.refused(error, nowMs);
    const limitMs = watch.hasBegun ? Math.max(timeoutMs, resumeTimeoutMs) : timeoutMs;
    const leftMs = sinceMs + limitMs - nowMs;
    if (leftMs <= 0) {
      const within = `no node has had capacity for another watch for ${limitMs} ms`;
      watch.fail(new EngineError("RATE_LIMITED", `${within}; last error: ${error.message}`));
      return;
    }
    const ceilingMs = Math.min(pauseMaxMs, pauseFirstMs * 2 ** Math.min(count - 1, 16));
    const pauseMs = Math.min(leftMs, (ceilingMs / 2) * (1 + random.next()));
    const next = (from.at + 1) % Math.max(1, cache.addresses.length);
    const timer = clock.setTimer(pauseMs, () => {
      this.#carry(watch, next, next === from.at ? undefined : from.address);
    });
    this.#assignments.set(watch, timer);
  }
}

function checkWatchTimeout(timeoutMs: number | undefined): void {
  if (timeoutMs === undefined || timeoutMs > 0) return;
  throw new EngineError("INVALID_REQUEST", `timeoutMs must be greater than 0, got ${timeoutMs}`);
}
