import { isEngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../../client/api/kv/abstract-kv-client.ts";
import { type TxnStep, txnParts } from "../../../client/api/kv/txn-steps.ts";
import { setQuietTimer } from "../../../client/api/system-clock.ts";
import { isPassing } from "../../../coordination/internal/passing-errors.ts";
import { programDateMsOf } from "../../../coordination/internal/test-date.ts";
import { removeSpan } from "../../remove-all.ts";
import { warn } from "../../warn.ts";
import { bytesOf } from "../binary.ts";
import { onClosed } from "../on-closed.ts";
import { type Layout, selectionOf, under } from "./layout.ts";
import { Snapshot, type StoredRow } from "./snapshot.ts";

/** The longest delay finds the garbage of processes that have ended. It only reads if there is none. */
const delayMs = { min: 100, max: 60_000 };
const entriesPerStep = 64;
/** A collection with more records is deleted in parts, so that other writes do not wait for long. */
const records = { smallMax: 256, perPart: 5_000 };

/**
 * Deletes the members of collections that have expired, or were too large to delete with their heads.
 * Every process that uses a database runs one, so each step is safe beside the same step elsewhere.
 */
export class Sweeper {
  readonly #client: EngineClient;
  readonly #layout: Layout;
  readonly #unlisten: () => void;
  #timer: Timer | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #state: "idle" | "sweeping" | "closed" = "idle";
  #hasWarned = false;

  constructor(client: EngineClient, layout: Layout) {
    this.#client = client;
    this.#layout = layout;
    this.#unlisten = onClosed(client, () => this.#close());
    this.expect(0);
  }

  /** Sweeps at the date `dueMs`, or earlier. */
  expect(dueMs: number): void {
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    if (this.#state === "idle") this.#schedule();
  }

  #schedule(): void {
    this.#timer?.cancel();
    const waitMs = Math.max(delayMs.min, Math.min(this.#dueMs - this.#nowMs(), delayMs.max));
    this.#dueMs = this.#nowMs() + waitMs;
    this.#timer = setQuietTimer(waitMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    this.#state = "sweeping";
    this.#dueMs = Number.POSITIVE_INFINITY;
    try {
      while (await this.#step());
    } catch (error) {
      if (isEngineError(error, "CLOSED")) this.#close();
      else if (!isPassing(error) && !isEngineError(error, "COMPACTED")) this.#warn(error);
    }
    if (this.#state !== "sweeping") return;
    this.#state = "idle";
    this.#schedule();
  }

  /** Sweeps the first entries of the garbage index. Resolves to whether it found any garbage. */
  async #step(): Promise<boolean> {
    const [layout, snapshot] = [this.#layout, new Snapshot(this.#client)];
    const entries = await snapshot.rows(under(layout.garbage), { limit: entriesPerStep });
    const checks = await Promise.all(entries.map((entry) => this.#isGarbage(entry)));
    const garbage = entries.filter((_, at) => checks[at]);
    if (garbage.length === 0) return false;
    const steps: TxnStep[] = [];
    const sweeps = garbage.map(async ({ key }) => {
      const { dueMs, id } = layout.parseGarbageKey(key);
      const members = under(layout.membersOf(id));
      const isSmall = (await snapshot.count(members)) <= records.smallMax;
      steps.push({ kind: "delete", keys: bytesOf(key) });
      if (isSmall) steps.push({ kind: "delete", keys: selectionOf(members) });
      // The members go only once the entry is marked, which cannot be undone.
      else if (dueMs > 0)
        steps.push({ kind: "put", key: bytesOf(layout.garbageKey(0, id)), value: "" });
      else return { start: bytesOf(members.from), end: bytesOf(members.to) };
      return undefined;
    });
    for (const span of await Promise.all(sweeps))
      if (span !== undefined) await removeSpan(this.#client, span, records.perPart);
    // An entry that has changed belongs to a collection that was renamed, or whose expiry was changed.
    const conditions = garbage.map(({ key, modRevision }) => ({ key: bytesOf(key), modRevision }));
    await this.#client.txn().of(txnParts(conditions, steps)).commit();
    return true;
  }

  /** The engine's clock decides whether a head has expired, so this process's clock cannot lose data. */
  async #isGarbage({ key, value: headKey, modRevision }: StoredRow): Promise<boolean> {
    const { dueMs } = this.#layout.parseGarbageKey(key);
    if (dueMs <= this.#nowMs()) {
      if (headKey === "") return true;
      const options = { keysOnly: true, consistency: "linearizable" } as const;
      const [head] = (await this.#client.range(bytesOf(headKey), options)).entries;
      // A head that is younger than the entry belongs to a later collection.
      if (head === undefined || head.createRevision > modRevision) return true;
    }
    this.expect(dueMs);
    return false;
  }

  #warn(error: unknown): void {
    if (!this.#hasWarned) warn("redisClass could not delete the members of old collections", error);
    this.#hasWarned = true;
  }

  #close(): void {
    this.#state = "closed";
    this.#unlisten();
    this.#timer?.cancel();
  }

  #nowMs(): number {
    return programDateMsOf(AbstractKvClient.clockOf(this.#client));
  }
}
