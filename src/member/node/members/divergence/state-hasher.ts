import { crc32 } from "node:zlib";
import type { LogIndex } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { countWork } from "../../../../base/work.ts";
import type { StateSnapshot } from "../../../../raft/ports/state-machine.ts";
import { FairShare } from "../../driver/snapshots/fair-share.ts";
import { FEATURE_LEVEL } from "../../kv-node/feature-gate.ts";

/** The hash of a member's state as of one log entry. */
export interface StateHash {
  readonly index: LogIndex;
  /** Versions may encode the same state differently, so only equal formats can be compared. */
  readonly format: number;
  /** 16 hexadecimal digits. */
  readonly hash: string;
}

export interface StateHasherSetup {
  readonly clock: Clock;
  /** Advances while the node serves writes. */
  readonly lastApplied: () => LogIndex;
  /** Called with each finished hash, and the time that it kept the event loop busy. */
  readonly onHash: (hash: StateHash, busyMs: number) => void;
  /** Called if reading the state throws. */
  readonly onError: (error: unknown) => void;
}

/** A batch of this size takes well under a millisecond to hash. */
const batchBytes = 64 * 1024;

/**
 * Hashes frozen states. A newer state replaces the one in progress.
 *
 * All members hash at the same time, so a write would wait for a piece of that work at every hop.
 * The pieces are therefore short, and get only a small share of a busy node's time.
 */
export class StateHasher {
  readonly #setup: StateHasherSetup;
  #current: StateSnapshot | undefined;

  constructor(setup: StateHasherSetup) {
    this.#setup = setup;
  }

  get isBusy(): boolean {
    return this.#current !== undefined;
  }

  /** Takes ownership of `state`. */
  start(state: StateSnapshot): void {
    this.stop();
    this.#current = state;
    this.#hash(state).catch(this.#setup.onError);
  }

  stop(): void {
    this.#current?.release();
    this.#current = undefined;
  }

  async #hash(state: StateSnapshot): Promise<void> {
    const { clock, lastApplied, onHash } = this.#setup;
    const share = new FairShare(clock, lastApplied, () => 1);
    const digest = new Digest();
    let busyMs = 0;
    for (let isDone = false; !isDone;) {
      await share.turn();
      if (this.#current !== state) return;
      const startMs = clock.nowMs();
      share.begin();
      const records = state.next(batchBytes);
      countWork("making a snapshot", records.length);
      for (const { key, value } of records) digest.add(crc32(key), crc32(value));
      isDone = records.length === 0;
      share.end();
      busyMs += clock.nowMs() - startMs;
    }
    this.stop();
    onHash({ index: state.lastApplied, format: FEATURE_LEVEL, hash: digest.text }, busyMs);
  }
}

/** Chains the checksums of records. Each step is a bijection, so one changed checksum shows. */
class Digest {
  #keys = 1;
  #values = 1;

  add(key: number, value: number): void {
    this.#keys = mix(this.#keys ^ key);
    this.#values = mix(this.#values ^ value);
  }

  get text(): string {
    const hex = (word: number): string => (word >>> 0).toString(16).padStart(8, "0");
    return hex(this.#keys) + hex(this.#values);
  }
}

function mix(word: number): number {
  const product = Math.imul(word, 0x9e3779b1);
  return product ^ (product >>> 15);
}
