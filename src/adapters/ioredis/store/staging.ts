import type { EngineClient } from "../../../client/api/engine-client.ts";
import { type TxnCondition, type TxnStep, txnParts } from "../../../client/api/kv/txn-steps.ts";
import { type Binary, bytesOf } from "../binary.ts";
import { type Collection, newId } from "./collection.ts";
import { CommitPlan } from "./commit-plan.ts";
import type { Keyspace } from "./keyspace.ts";
import type { Row } from "./snapshot.ts";

/** What fits in one transaction under the engine's default limits. */
const commitMax = { steps: 10_000, bytes: 3 * 2 ** 20 };
const partMax = { steps: 2_000, bytes: 2 ** 20 };
/** The sweeper removes a copy that no commit has claimed after this time. */
const claimWithinMs = 600_000;
const allRecords = { from: "", to: "\x7f" };

/**
 * Keeps a change atomic that is too large for one transaction. It writes a copy of the changed collection
 * under a new id, which no reader knows. The commit then only has to point the head at that copy.
 */
export class Staging {
  /** The commit must have these conditions, because the sweeper may have begun to remove a copy. */
  readonly conditions: TxnCondition[] = [];
  readonly #client: EngineClient;
  readonly #keyspace: Keyspace;
  readonly #guards: { readonly id: string; readonly key: Binary }[] = [];

  constructor(client: EngineClient, keyspace: Keyspace) {
    this.#client = client;
    this.#keyspace = keyspace;
  }

  /** Returns the plan for the commit. Copies collections until it fits, or no copy would help. */
  async plan(): Promise<CommitPlan> {
    for (;;) {
      const plan = new CommitPlan(this.#keyspace);
      if (plan.steps.length <= commitMax.steps && plan.bytes <= commitMax.bytes) return plan;
      const largest = this.#largestChange();
      if (largest === undefined) return plan;
      await this.#copy(...largest);
    }
  }

  /** Leaves the copies to the sweeper, unless the commit has claimed them. Never rejects. */
  async abandon(): Promise<void> {
    for (const { id, key } of this.#guards) {
      const dead = bytesOf(this.#keyspace.layout.garbageKey(0, id));
      const steps: TxnStep[] = [
        { kind: "delete", keys: bytesOf(key) },
        { kind: "put", key: dead, value: "" },
      ];
      // If this fails, the guard becomes due.
      await this.#commit([{ key: bytesOf(key), value: "" }], steps).catch(() => undefined);
    }
  }

  /** Finds the collection whose changes take the largest share of a commit, if that is 1% or more. */
  #largestChange(): [Binary, Collection] | undefined {
    let largest: [Binary, Collection] | undefined;
    let largestShare = 0.01;
    for (const name of this.#keyspace.slots.keys()) {
      const collection = this.#keyspace.find(name)?.value;
      if (typeof collection !== "object") continue;
      let bytes = 0;
      for (const [key, { value = "" }] of collection.changes) bytes += key.length + value.length;
      const share = Math.max(collection.changes.size / commitMax.steps, bytes / commitMax.bytes);
      if (share >= largestShare) [largest, largestShare] = [[name, collection], share];
    }
    return largest;
  }

  async #copy(name: Binary, original: Collection): Promise<void> {
    const keyspace = this.#keyspace;
    const rows = await original.rows(allRecords);
    const id = newId();
    const garbage = {
      key: keyspace.layout.garbageKey(keyspace.nowMs + claimWithinMs, id),
      value: "",
    };
    // If the collection expires at the same date, the commit gives this key a value.
    const isGuarded = { key: bytesOf(garbage.key), value: "" };
    const copy = keyspace.create(original.type, { id, size: original.size, garbage });
    copy.mark = original.mark;
    this.#guards.push({ id, key: garbage.key });
    this.conditions.push(isGuarded);
    await this.#commit([], [{ kind: "put", key: isGuarded.key, value: "" }]);
    for (const steps of partsOf(copy.prefix, rows)) await this.#commit([isGuarded], steps);
    keyspace.update(name, copy);
  }

  #commit(conditions: readonly TxnCondition[], steps: readonly TxnStep[]): Promise<unknown> {
    return this.#client.txn().of(txnParts(conditions, steps)).commit();
  }
}

function* partsOf(prefix: Binary, rows: readonly Row[]): Generator<TxnStep[]> {
  let steps: TxnStep[] = [];
  let bytes = 0;
  for (const { key, value } of rows) {
    steps.push({ kind: "put", key: bytesOf(prefix + key), value: bytesOf(value) });
    bytes += key.length + value.length;
    if (steps.length < partMax.steps && bytes < partMax.bytes) continue;
    yield steps;
    [steps, bytes] = [[], 0];
  }
  if (steps.length > 0) yield steps;
}
