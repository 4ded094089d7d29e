import { execFileSync } from "node:child_process";
import { pbkdf2 } from "node:crypto";
import { closeSync, openSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { SharedEngine } from "d-engine";
import type * as Coordination from "d-engine/coordination";
import type * as Jobs from "d-engine/jobs";
import { times } from "./draws.ts";
import type { Journal } from "./journal.ts";

const keysPerWrite = 2_000;
/** With fewer keys or a shorter wait, a call may come after the last removal by chance. */
export const EXPIRED_KEYS_MIN = 60_000;
const blockedMsMin = 1_000;

/** The rest of an application, which shares the process and the store with the queue. */
export class Neighbor {
  readonly #engine: SharedEngine;
  readonly #journal: Journal;
  readonly #folder: string;
  readonly #load: (specifier: string) => unknown;
  #freePool: (() => Promise<void>) | undefined;
  #unlock: (() => Promise<void>) | undefined;
  #lastingKeys = 0;

  constructor(
    engine: SharedEngine,
    journal: Journal,
    folder: string,
    load: (specifier: string) => unknown,
  ) {
    this.#engine = engine;
    this.#journal = journal;
    this.#folder = folder;
    this.#load = load;
  }

  /** Occupies all of libuv's threads until `freePool`. They wait for a pipe, which costs no CPU. */
  saturatePool(): void {
    const pipe = join(this.#folder, "pipe");
    execFileSync("mkfifo", [pipe]);
    const readers = times(Number(process.env.UV_THREADPOOL_SIZE ?? 4), () => open(pipe, "r"));
    let hadFreeThread = false;
    pbkdf2("", "", 1, 1, "sha256", () => {
      hadFreeThread = true;
    });
    this.#freePool = async () => {
      if (hadFreeThread) throw new Error("the thread pool was not saturated");
      const writer = openSync(pipe, "r+");
      for (const reader of await Promise.all(readers)) await reader.close();
      closeSync(writer);
      rmSync(pipe);
    };
  }

  freePool(): Promise<void> {
    return this.#freePool!();
  }

  /** Takes a lock, and journals it if the lock is lost before `unlock`. */
  lock(): Promise<void> {
    const { withLock } = this.#load("d-engine/coordination") as typeof Coordination;
    return new Promise((onHeld, onFailed) => {
      const held = withLock(this.#engine.client(), "report", async ({ signal }) => {
        signal.onabort = () => this.#broken("a living process keeps its lock", `${signal.reason}`);
        await new Promise<void>((release) => {
          this.#unlock = () => {
            release();
            return held;
          };
          onHeld();
        });
        signal.onabort = null;
      });
      held.catch(onFailed);
    });
  }

  unlock(): Promise<void> {
    return this.#unlock!();
  }

  /** Writes and reads back values. Many of them need new log segments and a checkpoint. */
  async writeValues(mebibytes: number): Promise<void> {
    const client = this.#engine.client();
    const textOf = (at: number) => String(at).padEnd(256 * 1_024, ".");
    for (let at = 0; at < 4 * mebibytes; at++) await client.put(`files/${at}`, textOf(at));
    for (let at = 0; at < 4 * mebibytes; at++) {
      if ((await client.getString(`files/${at}`)) !== textOf(at))
        this.#broken("an acknowledged write is kept", `files/${at} has another value`);
    }
  }

  /** Adds jobs to another queue. Their ranges are too long to search for expired keys one by one. */
  async addBacklog(): Promise<void> {
    for (let batch = 0; batch < 10; batch++)
      await this.#queue().addMany(times(300, (data) => ({ data })));
    this.#lastingKeys = (await this.#engine.admin.status()).keys;
  }

  /** Writes keys for `forMs`. They all expire within `withinMs` after this resolves. */
  async fillCache(forMs: number, keysMax: number): Promise<{ keys: number; withinMs: number }> {
    const client = this.#engine.client();
    const expiresAt = Date.now() + forMs;
    let keys = 0;
    // A write that reaches the host late expires late.
    let slowestMs = 0;
    for (; keys < keysMax && Date.now() < expiresAt - 500; keys += keysPerWrite) {
      const startMs = Date.now();
      const puts = times(keysPerWrite, (at) => cacheKey(keys + at)).map(
        (key) => ({ kind: "put", key, value: "c".repeat(100), expiresAt }) as const,
      );
      await client
        .txn()
        .then(...puts)
        .commit();
      slowestMs = Math.max(slowestMs, Date.now() - startMs);
    }
    await sleep(Math.max(0, expiresAt - 200 - Date.now()));
    return { keys, withinMs: slowestMs + 500 };
  }

  /** Makes calls while `keys` expired keys are being removed. None may wait for the last of them. */
  async callDuringExpiry(keys: number): Promise<void> {
    const client = this.#engine.client();
    const stored = async () => (await this.#engine.admin.status()).keys - this.#lastingKeys;
    let worker: { close(): Promise<void> } | undefined;
    const calls = {
      "a list of other keys": () => client.range({ prefix: "_coordination/" }, { limit: 10 }),
      "the first job of a new worker": () =>
        new Promise<void>((resolve) => {
          worker = this.#queue().work(() => {
            resolve();
            return sleep(50);
          });
        }),
    };
    const startMs = performance.now();
    const outcomes = await Promise.all(
      Object.entries(calls).map(async ([what, call]) => {
        await call();
        return { what, waitMs: Math.round(performance.now() - startMs), left: await stored() };
      }),
    );
    for (const { what, waitMs, left } of outcomes) {
      const message = `${what} came after ${waitMs} ms, with ${left} of ${keys} keys left`;
      this.#journal.write({ kind: "noted", message });
      if (left < keys / 20 && waitMs >= blockedMsMin)
        this.#broken("expiry blocks no other keys", message);
    }
    await worker?.close();
    await client.deleteRange({ prefix: "_coordination/jobs/neighbor/" });
    if ((await client.get(cacheKey(keys >> 1))) !== undefined)
      this.#broken("an expired key is never shown", `${cacheKey(keys >> 1)} still has a value`);
  }

  #queue() {
    return (this.#load("d-engine/jobs") as typeof Jobs).queue(this.#engine.client(), "neighbor");
  }

  #broken(rule: string, message: string): void {
    this.#journal.write({ kind: "violation", rule, message });
  }
}

function cacheKey(at: number): string {
  return `cache/${String(at).padStart(7, "0")}`;
}
