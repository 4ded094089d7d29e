import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../../client/api/kv/abstract-kv-client.ts";
import { txnParts } from "../../../client/api/kv/txn-steps.ts";
import { spread } from "../../../coordination/internal/retry-backoff.ts";
import { programDateMsOf } from "../../../coordination/internal/test-date.ts";
import { pausedMsOf } from "../../../coordination/recipe-ports.ts";
import { Turn } from "../../../coordination/transact/turn.ts";
import { Keyspace } from "./keyspace.ts";
import type { Layout } from "./layout.ts";
import { Snapshot } from "./snapshot.ts";
import { Staging } from "./staging.ts";
import { Sweeper } from "./sweeper.ts";

/** Runs commands. After a conflict `isRetry` is true, and it must load even the keys that it only sets. */
export type Work<T> = (keyspace: Keyspace, isRetry: boolean) => Promise<T>;

const retryForMs = 30_000;
const backoffMsMax = 500;

/**
 * One numbered Redis database. It does not use `transact`, whose conditions would cover each member
 * that was read, and whose readers start over whenever a member is deleted.
 */
export class Database {
  readonly client: EngineClient;
  readonly layout: Layout;
  readonly #clock: Clock;
  readonly #sweeper: Sweeper;

  constructor(client: EngineClient, layout: Layout) {
    this.client = client;
    this.layout = layout;
    this.#clock = AbstractKvClient.clockOf(client);
    this.#sweeper = new Sweeper(client, layout);
  }

  /**
   * Runs `work` and commits its changes atomically. Conflicting calls take turns (rule: turns).
   *
   * @throws EngineError whose outcome is `unknown` only if the commit may have taken effect
   */
  async transact<T>(work: Work<T>): Promise<T> {
    const nowMs = (): number => this.#clock.nowMs() - pausedMsOf(this.client);
    const deadlineMs = nowMs() + retryForMs;
    const turn = new Turn(this.client);
    try {
      for (let attempts = 1; ; attempts++) {
        turn.beginAttempt();
        const done = await this.#attempt(work, attempts > 1, turn);
        if (done !== undefined) return done.result;
        if (nowMs() >= deadlineMs) {
          const what = `the command conflicted with other writes in all ${attempts} attempts`;
          throw new EngineError("WAIT_TIMEOUT", `${what}; change fewer keys or members at once`);
        }
        const ceilingMs = Math.min(backoffMsMax, 2 ** attempts);
        if (!turn.retryNow) await sleep(this.#clock, ceilingMs * spread(this.#clock.nowMs()));
      }
    } finally {
      void turn.end();
    }
  }

  /** Resolves to `undefined` after a conflict. */
  async #attempt<T>(
    work: Work<T>,
    isRetry: boolean,
    turn: Turn,
  ): Promise<{ result: T } | undefined> {
    const { client } = this;
    const nowMs = Math.floor(programDateMsOf(this.#clock));
    const keyspace = new Keyspace(this.layout, new Snapshot(client), nowMs);
    const staging = new Staging(client, keyspace);
    let state: "reading" | "committing" | "committed" = "reading";
    try {
      const result = await work(keyspace, isRetry);
      const { conditions, steps, garbageDueMs } = await staging.plan();
      if (steps.length === 0) return { result };
      state = "committing";
      const parts = txnParts(conditions.concat(staging.conditions), steps);
      if (!(await turn.commit(client, parts)).succeeded) return undefined;
      state = "committed";
      this.#sweeper.expect(garbageDueMs);
      return { result };
    } catch (error) {
      if (state === "committing") throw error;
      if (isEngineError(error, "COMPACTED")) return undefined;
      throw withOutcome(error, "rejected");
    } finally {
      if (state !== "committed" && staging.conditions.length > 0) {
        await staging.abandon();
        this.#sweeper.expect(0);
      }
    }
  }
}

/** Gives an error the outcome of the whole command, which can differ from that of the failed call. */
export function withOutcome(error: unknown, outcome: EngineError["outcome"]): unknown {
  if (!isEngineError(error) || error.outcome === outcome) return error;
  const [code, what] =
    outcome === "unknown"
      ? (["OUTCOME_UNKNOWN", "the command has taken effect in part"] as const)
      : (["CLUSTER_UNAVAILABLE", "the command has had no effect"] as const);
  return new EngineError(code, `${what}, because a step failed: ${error.message}`, {
    cause: error,
  });
}
