import { setTimeout as pause } from "node:timers/promises";
import type { EngineClient } from "d-engine/client";
import { isEngineError } from "d-engine/client";
import { until } from "../../../harness/index.ts";

/** The timing of an acknowledged write, in `performance.now` milliseconds. */
export interface Acknowledged {
  readonly calledMs: number;
  readonly returnedMs: number;
}

/** A key must end up with its last acknowledged value, or with a write of unknown outcome. */
interface Expected {
  acknowledged: string | undefined;
  /** The number of acknowledged writes. Only the version shows a loss that was overwritten later. */
  versionMin: number;
  unknown: string | undefined;
}

const keysPerWriter = 200;
const writeTimeoutMs = 20_000;

/**
 * Continuous writers. Each cycles through its own keys and abandons a key after a write of unknown
 * outcome, so that every key's possible values are known exactly.
 */
export class WriteLoad implements AsyncDisposable {
  acknowledged = 0;
  readonly failures: string[] = [];
  /** Called for every acknowledged write. */
  onAcknowledged: (write: Acknowledged) => void = () => undefined;
  readonly #name: string;
  readonly #client: EngineClient;
  readonly #expected = new Map<string, Expected>();
  readonly #stop = new AbortController();
  readonly #thinkMs: number;
  #writers: Promise<void>[] = [];

  /** `name` is the key prefix, and must be unique per load. */
  constructor(name: string, client: EngineClient, thinkMs: number) {
    this.#name = name;
    this.#client = client;
    this.#thinkMs = thinkMs;
  }

  start(writers: number): void {
    this.#writers = Array.from({ length: writers }, (_, at) => this.#write(at));
  }

  /** Resolves once the last write has finished. Rejects on errors other than `EngineError`. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#writers);
  }

  /** Describes each acknowledged write that is missing. */
  async findLost(): Promise<string[]> {
    const lost: string[] = [];
    const stored = new Map<string, { value: string; version: number }>();
    const pages = this.#client.pages({ prefix: `${this.#name}/` }, { consistency: "linearizable" });
    for await (const { entries } of pages) {
      for (const { key, value, version } of entries)
        stored.set(Buffer.from(key).toString(), { value: Buffer.from(value).toString(), version });
    }
    for (const [key, { acknowledged, versionMin, unknown }] of this.#expected) {
      const { value, version = 0 } = stored.get(key) ?? {};
      if (value !== acknowledged && (unknown === undefined || value !== unknown))
        lost.push(`${key} holds ${value}, but the last acknowledged value is ${acknowledged}`);
      else if (version < versionMin)
        lost.push(`${key} has version ${version} after ${versionMin} acknowledged writes`);
    }
    return lost;
  }

  /** Resolves once `count` more writes have been acknowledged. */
  async writes(count: number, timeoutMs?: number): Promise<void> {
    const wanted = this.acknowledged + count;
    await until(`${count} more writes`, () => this.acknowledged >= wanted, timeoutMs);
  }

  /** Stops writing, and rejects if an acknowledged write is missing. */
  async verify(): Promise<void> {
    await this.stop();
    const lost = await this.findLost();
    if (lost.length > 0) throw new Error(`acknowledged writes were lost: ${lost.join("; ")}`);
  }

  /** Stops writing, and closes the client. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop().finally(() => this.#client.close());
  }

  async #write(writer: number): Promise<void> {
    const keys = Array.from({ length: keysPerWriter }, (_, at) => `${this.#name}/${writer}/${at}`);
    for (let count = 0; !this.#stop.signal.aborted; count++) {
      const at = count % keysPerWriter;
      if (!(await this.#put(keys[at]!, String(count)))) keys[at] = `${keys[at]}+`;
      await pause(this.#thinkMs);
    }
  }

  /** Returns false if the write's outcome is unknown. */
  async #put(key: string, value: string): Promise<boolean> {
    const expected = this.#expected.get(key) ?? {
      acknowledged: undefined,
      versionMin: 0,
      unknown: undefined,
    };
    this.#expected.set(key, expected);
    const calledMs = performance.now();
    try {
      await this.#client.put(key, value, { timeoutMs: writeTimeoutMs });
    } catch (error) {
      if (!isEngineError(error)) throw error;
      this.failures.push(`${error.code}: ${error.message}`);
      if (error.outcome === "unknown") expected.unknown = value;
      return error.outcome !== "unknown";
    }
    expected.acknowledged = value;
    expected.versionMin += 1;
    this.acknowledged += 1;
    this.onAcknowledged({ calledMs, returnedMs: performance.now() });
    return true;
  }
}
