import { monitorEventLoopDelay } from "node:perf_hooks";
import { type RealTimer, realTime } from "../../base/timing/real-time.ts";
import { type NodeReading, readNode } from "../../member/server/observability/observed-node.ts";
import type { StartedKvNode } from "../../member/server/started-kv-node.ts";
import type { Sample } from "../api-types.ts";
import { percentileBetween } from "./percentile.ts";

const everyMs = 1_000;
/**
 * Ten minutes of samples, so that an operator who opens the page after an incident still sees it.
 */
const samplesKept = 600;
const loopResolutionMs = 20;

/** Samples a node's existing counters once a second and keeps the last ten minutes. */
export class Sampler {
  readonly #started: StartedKvNode;
  readonly #listeners = new Set<(sample: Sample) => void>();
  readonly #samples: Sample[] = [];
  readonly #loop = monitorEventLoopDelay({ resolution: loopResolutionMs });
  readonly #timer: RealTimer;
  #before: NodeReading;
  #beforeMs: number;

  constructor(started: StartedKvNode) {
    this.#started = started;
    this.#beforeMs = realTime.nowMs();
    this.#before = readNode(started, this.#beforeMs);
    this.#loop.enable();
    this.#timer = realTime.setInterval(() => this.#measure(), everyMs).unref();
  }

  /** The stored samples, oldest first. */
  get samples(): readonly Sample[] {
    return this.#samples;
  }

  /** Calls `listener` with each new sample. Returns a function that unsubscribes. */
  subscribe(listener: (sample: Sample) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    realTime.clearInterval(this.#timer);
    this.#loop.disable();
    this.#listeners.clear();
  }

  #measure(): void {
    const nowMs = realTime.nowMs();
    const reading = readNode(this.#started, nowMs);
    const sample = this.#sampleOf(this.#before, reading, (nowMs - this.#beforeMs) / 1_000);
    this.#before = reading;
    this.#beforeMs = nowMs;
    this.#loop.reset();
    this.#samples.push(sample);
    if (this.#samples.length > samplesKept) this.#samples.shift();
    for (const listener of this.#listeners) listener(sample);
  }

  #sampleOf(before: NodeReading, now: NodeReading, seconds: number): Sample {
    const { raft, store, latencies } = now;
    const { sync, commit } = before.latencies;
    const perSecond = (count: (reading: NodeReading) => number): number =>
      Math.round((count(now) - count(before)) / seconds);
    const { rss, heapUsed } = process.memoryUsage();
    const lags = raft.peers.map(({ matchIndex }) => Math.max(0, raft.last.index - matchIndex));
    return {
      at: Math.round(realTime.wallMs() / 1_000),
      writes: perSecond((reading) => reading.driver.proposals),
      applied: perSecond((reading) => reading.driver.entriesApplied),
      reads: perSecond(
        ({ driver: { readsEventual, readsLease, readsLinearizable } }) =>
          readsEventual + readsLease + readsLinearizable,
      ),
      commitP50: percentileBetween(commit, latencies.commit, 0.5),
      commitP99: percentileBetween(commit, latencies.commit, 0.99),
      syncP99: percentileBetween(sync, latencies.sync, 0.99),
      applyLag: Math.max(0, raft.commitIndex - store.lastApplied),
      memberLag: lags.length === 0 ? null : Math.max(...lags),
      residentBytes: rss,
      heapBytes: heapUsed,
      // The measured delay includes the sampling interval, so subtract it.
      loopP50: Math.max(0, this.#loop.percentile(50) / 1e6 - loopResolutionMs),
      loopMax: Math.max(0, this.#loop.max / 1e6 - loopResolutionMs),
    };
  }
}
