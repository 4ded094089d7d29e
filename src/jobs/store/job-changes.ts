import type { EngineError } from "../../base/errors.ts";
import {
  type TxnCondition,
  type TxnParts,
  type TxnStep,
  txnParts,
} from "../../client/api/kv/txn-steps.ts";
import type { CommitPart } from "../../coordination/transact/attempt.ts";
import type { Footprint } from "../../coordination/transact/shared-commits.ts";
import { releaseDeduped } from "./dedupe.ts";
import type { QueueReader } from "./draft.ts";
import { evictionFor } from "./eviction.ts";
import { discardUnlessRetained, orphanChildren, reportToParent } from "./family.ts";
import { type Departure, QueueChange } from "./queue-change.ts";

/** All that one transaction does to jobs. The end of a job may change others, in any queue. */
export class JobChanges implements CommitPart {
  /** The queues in which the commit leaves orphans to cancel. */
  readonly orphaning = new Set<string>();
  readonly #queues = new Map<string, QueueChange>();
  /** Settles when all calls of `inTurn` so far have. */
  #turn: Promise<unknown> = Promise.resolve();
  readonly #running = new Set<Promise<unknown>>();

  of(store: QueueReader): QueueChange {
    const change = this.#queues.get(store.name) ?? new QueueChange(store);
    this.#queues.set(store.name, change);
    return change;
  }

  /** Runs a call of the user's transaction after its earlier calls, and before the commit. */
  async inTurn<T>(store: QueueReader, work: (change: QueueChange) => Promise<T>): Promise<T> {
    const change = this.of(store);
    change.isShared = true;
    const running = this.#turn.then(() => change.confirmBasis()).then(() => work(change));
    this.#turn = running.catch(() => undefined);
    this.#running.add(running);
    return await running.finally(() => this.#running.delete(running));
  }

  /** Waits for the calls that the user did not await, which still belong to the transaction. */
  async settled(): Promise<void> {
    await Promise.all(this.#running);
  }

  async parts(): Promise<Required<TxnParts>> {
    if (this.#running.size > 0) await this.settled();
    await this.#settleDepartures();
    const conditions: TxnCondition[] = [];
    const steps: TxnStep[] = [];
    for (const change of this.#queues.values()) {
      await change.seal();
      for (const condition of change.draft.conditions) conditions.push(condition);
      for (const step of change.draft.steps) steps.push(step);
    }
    return txnParts(conditions, steps);
  }

  describe(footprint: Footprint): boolean {
    return this.#queues.values().every((change) => change.describe(footprint));
  }

  async makeRoom(
    steps: readonly TxnStep[],
    refusal: EngineError,
  ): Promise<Required<TxnParts> | undefined> {
    for (const change of this.#queues.values())
      if (change.mayEvict) return await evictionFor(change.store, steps, refusal);
    return undefined;
  }

  /** None of this ends another job, so one pass is enough. */
  async #settleDepartures(): Promise<void> {
    const reports = new Map<string, { ofChildren: QueueChange; children: Departure[] }>();
    for (const change of this.#queues.values()) {
      for (const departure of change.departures) {
        const { dedupe, brood: familyId, parent } = departure.record;
        if (dedupe !== undefined) await releaseDeduped(change, departure);
        if (familyId !== undefined && (await orphanChildren(change, departure)))
          this.orphaning.add(change.store.name);
        if (parent === undefined) continue;
        const step = JSON.stringify([parent.queue, parent.brood, parent.step]);
        if (!reports.has(step)) reports.set(step, { ofChildren: change, children: [] });
        reports.get(step)!.children.push(departure);
      }
    }
    // This comes last, because a parent that ends in the same transaction takes no result.
    for (const { ofChildren, children } of reports.values()) {
      const ofParent = this.of(ofChildren.store.sibling(children[0]!.record.parent!.queue));
      await reportToParent({ ofParent, ofChildren }, children);
    }
    for (const change of this.#queues.values()) {
      const removed = [...change.removedChildren.values()];
      if (removed.length > 0)
        await Promise.all(removed.map((one) => discardUnlessRetained(change, one)));
    }
  }
}
