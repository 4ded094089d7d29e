import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import type { Driver } from "../driver/driver.ts";
import {
  BackpressureQueue,
  type BackpressureQueueSetup,
  QUEUE_LIMITS,
} from "./backpressure-queue.ts";
import type { OnHeld } from "./expiry-gate.ts";
import type { WriteRequestOptions } from "./local-node.ts";
import { ProcessRef } from "./process-ref.ts";

/** The part of a `KvNode` that a lane uses. */
interface LanedNode {
  readonly driver: Driver<WriteOutcome>;
  writeWith<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions | undefined,
    onHeld: OnHeld,
  ): Promise<T>;
}

/**
 * Passes the writes of one process to the node in the order of the calls (rule: write-order). While one
 * waits for capacity or for expired keys, the later ones wait behind it.
 */
export class WriteLane {
  readonly #node: LanedNode;
  readonly #queue: BackpressureQueue;
  readonly #onHeld = (released: Promise<unknown>): void => this.#queue.pauseUntil(released);

  /** The calls in `ahead` get free capacity first. */
  constructor(node: LanedNode, ahead?: BackpressureQueue) {
    this.#node = node;
    const keepAlive = new ProcessRef(node.driver.time.clock);
    this.#queue = new BackpressureQueue({ ...queueOf(node, keepAlive), keepsOrder: true, ahead });
  }

  write<T>(
    command: Uint8Array,
    finish: (outcome: WriteOutcome) => T,
    options: WriteRequestOptions,
  ): Promise<T> {
    const attempt = (rest: WriteRequestOptions | undefined): Promise<T> =>
      this.#node.writeWith(command, finish, rest, this.#onHeld);
    return this.#queue.run(attempt, command.length, options);
  }

  emptied(): Promise<void> {
    return this.#queue.emptied();
  }
}

/** Returns the setup of a queue for writes to `node`. */
export function queueOf({ driver }: LanedNode, keepAlive: ProcessRef): BackpressureQueueSetup {
  const { counters, options } = driver;
  const crowdedBytes = options.pendingProposalBytesMax / 4;
  return {
    clock: driver.time.clock,
    keepAlive,
    rejectedCount: () => counters.rateLimited + counters.logFull,
    appendFailureCount: () => counters.proposalsRefused,
    isOverloaded: () => driver.pendingProposalBytes > crowdedBytes,
    timeoutMs: options.requestTimeoutMs,
    retryAfterMs: options.retryAfterMs,
    ...QUEUE_LIMITS,
  };
}
