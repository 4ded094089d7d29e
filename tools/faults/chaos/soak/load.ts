import { setTimeout as pause } from "node:timers/promises";
import {
  type CallOptions,
  type ClientSession,
  type Consistency,
  connect,
  type EngineClient,
  isEngineError,
} from "d-engine/client";
import type { Prng } from "../../../harness/index.ts";
import { loadPrefix } from "./load-options.ts";
import type { LoadLine } from "./soak-lines.ts";
import { WriteJournal } from "./write-journal.ts";

const keys = 5_000;
const valueBytes = 128;
const connections = 3;
const getShare = 0.3;
const levels: readonly Consistency[] = ["linearizable", "lease", "eventual"];
/** Longer than any fault, so that few puts have an unknown outcome. */
const callTimeoutMs = 20_000;
const readyTimeoutMs = 60_000;
const pollMs = 50;

export type LoadCounts = Pick<LoadLine, "puts" | "gets" | "failures" | "events">;

/** Runs puts and gets over a fixed set of keys, and tracks each put until a watch delivers it. */
export class Load implements AsyncDisposable {
  readonly #clients: readonly EngineClient[];
  /** One exactly-once session per client, so that a write with a lost response can be retried. */
  readonly #sessions: (Promise<ClientSession> | undefined)[] = [];
  readonly #random: Prng;
  readonly #journal = new WriteJournal(keys);
  readonly #watching = new AbortController();
  #watched: Promise<void> | undefined;
  #failures: Record<string, number> = {};
  #puts = 0;
  #gets = 0;
  #events = 0;
  #calls = 0;

  private constructor(clients: readonly EngineClient[], random: Prng) {
    this.#clients = clients;
    this.#random = random;
  }

  static async open(endpoints: readonly string[], random: Prng): Promise<Load> {
    const options = { readyTimeoutMs, timeoutMs: callTimeoutMs };
    const connecting = Array.from({ length: connections }, () => connect(endpoints, options));
    const load = new Load(await Promise.all(connecting), random);
    await load.#watch();
    return load;
  }

  get problems(): readonly string[] {
    return this.#journal.problems;
  }

  /** Returns and resets the counts. */
  take(): LoadCounts {
    const taken = {
      puts: this.#puts,
      gets: this.#gets,
      failures: this.#failures,
      events: this.#events,
    };
    this.#failures = {};
    this.#puts = 0;
    this.#gets = 0;
    this.#events = 0;
    return taken;
  }

  /** Makes one random put or get. */
  async call(): Promise<void> {
    this.#calls += 1;
    const at = this.#calls % this.#clients.length;
    try {
      if (this.#random.chance(getShare)) await this.#get(this.#clients[at]!);
      else await this.#put(await this.#session(at));
    } catch (error) {
      if (!isEngineError(error)) throw error;
      this.#failed(error.code);
    }
  }

  /** Checks that every key holds its expected value. Call only when no call is in flight. */
  async compare(): Promise<void> {
    const deadlineMs = performance.now() + callTimeoutMs;
    while (this.#journal.undelivered > 0 && performance.now() < deadlineMs) await pause(pollMs);
    const { undelivered } = this.#journal;
    if (undelivered > 0)
      throw new Error(`the watch did not deliver ${undelivered} puts within ${callTimeoutMs} ms`);
    const consistency = "linearizable";
    const { entries } = await this.#clients[0]!.range({ prefix: loadPrefix }, { consistency });
    const held = entries.map(({ key, value, modRevision }) => {
      const put = journaled(key, value);
      return [put.key, { number: put.number, revision: modRevision }] as const;
    });
    this.#journal.compare(new Map(held));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#watching.abort();
    await this.#watched;
    // A session that failed to open needs no closing.
    const sessions = await Promise.allSettled(this.#sessions);
    for (const opened of sessions) if (opened.status === "fulfilled") await opened.value?.close();
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  async #put(session: ClientSession): Promise<void> {
    const put = this.#journal.call();
    if (put === undefined) return this.#failed("every key has a put in flight");
    const value = `${put.number} `.padEnd(valueBytes, ".");
    try {
      const { revision } = await session.put(`${loadPrefix}${put.key}`, value);
      this.#puts += 1;
      this.#journal.acknowledged(put, revision);
    } catch (error) {
      if (isEngineError(error) && error.outcome === "rejected") this.#journal.refused(put);
      else this.#journal.unknown(put);
      throw error;
    }
  }

  /** Returns a client's session, opening a new one if it has expired. */
  async #session(at: number): Promise<ClientSession> {
    this.#sessions[at] ??= this.#clients[at]!.openSession();
    const opening = this.#sessions[at];
    const session = await opening.catch((error: unknown) => {
      if (this.#sessions[at] === opening) this.#sessions[at] = undefined;
      throw error;
    });
    if (!session.expired.aborted) return session;
    if (this.#sessions[at] === opening) this.#sessions[at] = undefined;
    return await this.#session(at);
  }

  async #get(client: EngineClient): Promise<void> {
    const options: CallOptions & { consistency: Consistency } = {
      consistency: this.#random.pick(levels),
    };
    await client.get(`${loadPrefix}${this.#random.between(0, keys - 1)}`, options);
    this.#gets += 1;
  }

  #failed(code: string): void {
    this.#failures[code] = (this.#failures[code] ?? 0) + 1;
  }

  /** Resolves once the watch is established. */
  async #watch(fromRevision?: number): Promise<void> {
    const { signal } = this.#watching;
    const from = fromRevision === undefined ? {} : { fromRevision };
    const watch = this.#clients[0]!.watch({ prefix: loadPrefix }, { signal, ...from });
    const afterRevision = await watch.ready();
    if (fromRevision === undefined) this.#journal.watchBegan(afterRevision);
    this.#watched = (async () => {
      try {
        for await (const { revision, events } of watch) {
          for (const event of events) {
            if (event.kind === "delete") throw new Error("a key of the load was deleted");
            this.#journal.delivered(
              journaled(event.record.key, event.record.value),
              event.revision,
            );
          }
          this.#events += events.length;
          this.#journal.deliveredUntil(revision);
        }
      } catch (error) {
        if (signal.aborted) return;
        if (!isEngineError(error)) throw error;
        this.#failed(`watch ${error.code}`);
        // Resume without a gap, unless that history has been compacted.
        await this.#watch(error.code === "COMPACTED" ? undefined : watch.revision + 1);
      }
    })();
  }
}

const text = new TextDecoder();

function journaled(key: Uint8Array, value: Uint8Array): { key: number; number: number } {
  return {
    key: Number(text.decode(key).slice(loadPrefix.length)),
    number: Number.parseInt(text.decode(value), 10),
  };
}
