import type { CallOptions, EngineClient } from "d-engine/client";
import { isEngineError } from "d-engine/client";
import type { Prng } from "../../../harness/index.ts";
import { drawKey } from "./key-space.ts";
import type { RecordedOperation } from "./recorded-operation.ts";

export interface ChaosClientOptions {
  readonly name: string;
  /** A client that follows the leader. */
  readonly client: EngineClient;
  /** A client pinned to one node, because eventual reads are monotonic only per node. */
  readonly local: { readonly node: string; readonly client: EngineClient };
  readonly random: Prng;
  readonly nowNs: () => number;
  readonly record: (operation: RecordedOperation) => void;
  /** Random call timeouts are scaled from this value. */
  readonly electionTimeoutMs: number;
  readonly keyEpochsMax: number;
  readonly sabotage: boolean;
}

/** An operation whose outcome is not known yet. */
type Attempt = Pick<
  RecordedOperation,
  "op" | "key" | "value" | "expect" | "level" | "stale" | "node"
>;

const weights = {
  put: 30,
  linearizable: 20,
  lease: 16,
  eventual: 10,
  cas: 18,
  delete: 6,
} as const;
const abortShare = 0.03;
const sabotageShare = 0.1;

/** A sequential client that records each operation with its result. */
export class ChaosClient {
  readonly #options: ChaosClientOptions;
  /** The last value seen for each key, used as the expected value in compare-and-swap. */
  readonly #seen = new Map<string, string | undefined>();
  #written = 0;

  constructor(options: ChaosClientOptions) {
    this.#options = options;
  }

  /** Runs one random operation. Rejects only on errors other than `EngineError`. */
  async once(): Promise<void> {
    const { random, nowNs, keyEpochsMax } = this.#options;
    const key = drawKey(nowNs(), random, keyEpochsMax);
    const kind = random.weighted(weights);
    switch (kind) {
      case "put":
        return await this.#put(key);
      case "cas":
        return await this.#compareAndSwap(key);
      case "delete":
        return await this.#delete(key);
      case "linearizable":
      case "lease":
        return await this.#get({ op: "get", key, level: kind });
      case "eventual": {
        const { node } = this.#options.local;
        return await this.#get({ op: "get", key, level: kind, stale: true, node });
      }
    }
  }

  #put(key: string): Promise<void> {
    const value = this.#value();
    return this.#attempt({ op: "put", key, value }, async (client, options) => {
      const { revision } = await client.put(key, value, options);
      this.#seen.set(key, value);
      return { rev: revision };
    });
  }

  #compareAndSwap(key: string): Promise<void> {
    const expect = this.#seen.get(key);
    const value = this.#value();
    return this.#attempt({ op: "cas", key, value, expect }, async (client, options) => {
      const done = await client.compareAndSwap(key, expect, value, options);
      if (done) this.#seen.set(key, value);
      return { done };
    });
  }

  #delete(key: string): Promise<void> {
    return this.#attempt({ op: "delete", key }, async (client, options) => {
      const done = await client.delete(key, options);
      this.#seen.set(key, undefined);
      return { done };
    });
  }

  #get(attempt: Attempt): Promise<void> {
    const { key, level, stale } = attempt;
    return this.#attempt(attempt, async (client, options) => {
      const value = await client.getString(key, { ...options, consistency: level! });
      const before = this.#seen.get(key);
      if (stale !== true) this.#seen.set(key, value);
      const { sabotage, random } = this.#options;
      const lies = sabotage && stale !== true && random.chance(sabotageShare);
      return { value: lies ? before : value };
    });
  }

  async #attempt(
    attempt: Attempt,
    call: (client: EngineClient, options: CallOptions) => Promise<Partial<RecordedOperation>>,
  ): Promise<void> {
    const { name, client, local, nowNs, record } = this.#options;
    const bounds = this.#callOptions();
    const begun = { client: name, ...attempt, call: nowNs() };
    try {
      const answer = await call(attempt.stale ? local.client : client, bounds);
      record({ ...begun, ...answer, return: nowNs(), status: "ok" });
    } catch (error) {
      const ended = nowNs();
      record({
        ...begun,
        return: ended,
        status: statusOf(attempt, error, bounds.signal),
        error: nameOf(error),
      });
    }
  }

  /** Picks a random timeout, and occasionally an early abort. */
  #callOptions(): CallOptions {
    const { random, electionTimeoutMs } = this.#options;
    const timeoutMs = Math.ceil(random.logUniform(electionTimeoutMs / 4, electionTimeoutMs * 6));
    if (!random.chance(abortShare)) return { timeoutMs };
    return { timeoutMs, signal: AbortSignal.timeout(random.between(1, timeoutMs)) };
  }

  /** Returns a value that is unique within the run. */
  #value(): string {
    this.#written += 1;
    return `${this.#options.name}.${this.#written}`;
  }
}

/** A failed read has no effect. For a failed write, the error gives the outcome. */
function statusOf(
  { op }: Attempt,
  error: unknown,
  signal: AbortSignal | undefined,
): "unknown" | "fail" {
  if (signal?.aborted === true && error === signal.reason) return op === "get" ? "fail" : "unknown";
  if (!isEngineError(error)) throw error;
  return op === "get" || error.outcome === "rejected" ? "fail" : "unknown";
}

function nameOf(error: unknown): string {
  return isEngineError(error) ? error.code : "aborted";
}
