import type { Clock } from "../../base/ports/clock.ts";
import type { Logger } from "../../base/ports/logger.ts";
import { textOf } from "../../base/text.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { KeyValue } from "../../client/api/client-types.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { backendOver } from "../../client/api/kv/backend.ts";
import { PrimaryClient } from "../../client/api/sessions/primary-client.ts";
import { recipesRoot } from "../../coordination/recipe-keys.ts";

export interface ClusterStopSetup {
  readonly client: AbstractKvClient;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly nodeId: number;
  /** Sets this engine apart from the others on its machine. */
  readonly name: string;
  readonly closeTimeoutMs: number;
  readonly voters: () => readonly number[];
  readonly hasLeader: () => boolean;
}

/** Each key is `NODE/NAME`. Its value is "busy" while work is finishing, and then "leaving". */
const prefix = `${recipesRoot}stopping/`;
/** A machine without a majority must still stop promptly. */
const writeTimeoutMs = 1_000;
/** How long a member counts as gone after it has left. */
const leavingMs = 5_000;
/** How long a member waits to hear whether the others stop too. One signal reaches them at different times. */
const noticeMs = { ifNeeded: 2_000, otherwise: 200 };
/** Without a leader for this long, staying helps nobody. */
const leaderlessMsMax = 2_000;
const pollMs = 25;

/**
 * Keeps a majority while several machines stop together. An engine that is finishing its jobs must still
 * store their results, or they would run again. So it says that it is busy, and the members stay for it.
 */
export class ClusterStop {
  readonly #setup: ClusterStopSetup;
  /** Writes outside the order of the program's own writes. */
  readonly #client: AbstractKvClient;
  readonly #key: string;
  readonly #sinceMs: number;

  constructor(setup: ClusterStopSetup) {
    this.#setup = setup;
    this.#client = new PrimaryClient(backendOver(setup.client));
    this.#key = `${prefix}${setup.nodeId}/${setup.name}`;
    this.#sinceMs = setup.clock.nowMs();
  }

  /** Asks the members to stay until `work` has ended. Never rejects. */
  async during(work: Promise<void>): Promise<void> {
    const ttlMs = Math.ceil(this.#setup.closeTimeoutMs) + writeTimeoutMs;
    const bounds = { timeoutMs: writeTimeoutMs };
    const announced = this.#client.put(this.#key, "busy", { ttlMs, ...bounds }).catch(this.#report);
    await work;
    if (await announced) await this.#client.delete(this.#key, bounds).catch(this.#report);
  }

  /** Resolves when no engine that is stopping needs this member's vote any more. Never rejects. */
  stay(): Promise<void> {
    return this.#stay().catch(this.#report);
  }

  async #stay(): Promise<void> {
    const { clock, closeTimeoutMs, hasLeader } = this.#setup;
    const deadlineMs = this.#sinceMs + closeTimeoutMs;
    if (!hasLeader() || clock.nowMs() >= deadlineMs) return;
    const bounds = { timeoutMs: writeTimeoutMs };
    await this.#client.put(this.#key, "leaving", { ttlMs: leavingMs, ...bounds });
    let { entries, revision } = await this.#client.range({ prefix }, bounds);
    for (let ledMs = clock.nowMs(); this.#isAwaited(entries);) {
      await sleep(clock, pollMs);
      const nowMs = clock.nowMs();
      if (hasLeader()) ledMs = nowMs;
      if (nowMs >= deadlineMs || nowMs - ledMs >= leaderlessMsMax) return;
      // A linearizable read would wait for members that have just left.
      const latest = await this.#client.range({ prefix }, { consistency: "eventual" });
      if (latest.revision >= revision) ({ entries, revision } = latest);
    }
  }

  #isAwaited(entries: readonly KeyValue[]): boolean {
    const { clock, nodeId } = this.#setup;
    const others = entries.filter(({ key }) => textOf(key) !== this.#key);
    if (others.some(({ value }) => textOf(value) === "busy")) return true;
    const leaving = others.map(({ key }) => Number.parseInt(textOf(key).slice(prefix.length), 10));
    const voters = this.#setup.voters();
    const staying = voters.filter((id) => id !== nodeId && !leaving.includes(id));
    if (staying.length === 0 || !voters.includes(nodeId)) return false;
    const isNeeded = 2 * staying.length <= voters.length;
    return clock.nowMs() - this.#sinceMs < (isNeeded ? noticeMs.ifNeeded : noticeMs.otherwise);
  }

  readonly #report = (error: unknown): undefined => {
    this.#setup.logger.info(`stopping without the other members: ${String(error)}`);
    return undefined;
  };
}
