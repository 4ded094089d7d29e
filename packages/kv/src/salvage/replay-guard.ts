import type { TxnOperation, WriteCommand } from "@d-engine/codec";
import { assertNever, type LogIndex } from "@d-engine/core";
import { decodeLogged } from "../check/decode-command.js";
import { rangesOf } from "../commands.js";
import type { KvStateMachine } from "../kv-state-machine.js";
import { OWN_LEASE_IDS_FROM } from "../leases/lease.js";
import { numberKey } from "../pages/bytes.js";
import { spanRange } from "../prefix-range.js";
import type { CheckpointLosses } from "./checkpoint-losses.js";
import type { RangeSet } from "./range-set.js";
import type { StoredRoot } from "./stored-root.js";

/**
 * Decides whether a command has the same effect on a salvaged store as it had on the whole one.
 * That includes the revision, which later commands compare: a delete of a key that may be lost
 * could or could not have advanced it. A put that reads nothing is always safe.
 */
export class ReplayGuard {
  readonly #losses: CheckpointLosses;
  readonly #incompleteLeases: RangeSet;
  readonly #revision: number;
  /** The ID of the first implicit lease that was created after the checkpoint. */
  readonly #newLeasesFrom: number;

  constructor(root: StoredRoot, losses: CheckpointLosses, incompleteLeases: RangeSet) {
    this.#losses = losses;
    this.#incompleteLeases = incompleteLeases;
    this.#revision = root.revision;
    const state = root.leaseParts.filter((part) => part.kind === "leaseState").at(-1);
    this.#newLeasesFrom = OWN_LEASE_IDS_FROM + (state?.clock.ownLeases ?? 0);
  }

  /** Whether the next command of `machine` may depend on lost data. */
  needsLostData(machine: KvStateMachine, index: LogIndex, bytes: Uint8Array): boolean {
    return this.#depends(machine, index, decodeLogged(bytes, index));
  }

  #depends(machine: KvStateMachine, index: LogIndex, step: WriteCommand | TxnOperation): boolean {
    const losses = this.#losses;
    switch (step.kind) {
      case "put":
        if (this.#isDoubtful(machine, step.lease ?? 0, step.leaseAlias)) return true;
        return (step.keepLease === true || step.keepValue === true) && this.#readsLost(step);
      case "range":
        return (step.revision !== 0 && step.revision < this.#revision) || this.#readsLost(step);
      case "delete":
      case "deleteRange":
      case "compareAndSwap":
      case "exchange":
        return this.#readsLost(step);
      case "txn":
        if (step.compares.some((compare) => losses.mayHaveKeyIn(spanRange(compare)))) return true;
        return [...step.success, ...step.failure].some((one) => this.#depends(machine, index, one));
      case "leaseGrant": {
        if (step.alias !== undefined) return !losses.leases.isEmpty;
        // The store picks the first free ID from the entry's index on.
        const to = numberKey(step.id === 0 ? OWN_LEASE_IDS_FROM : step.id + 1);
        return losses.leases.overlaps({ from: numberKey(step.id || index), to });
      }
      case "leaseKeepAlive":
        // Only the permission to renew a lease depends on its keys.
        if (!machine.auth.enabled) return this.#isLost(machine, step.id, step.alias);
        return this.#isDoubtful(machine, step.id, step.alias);
      case "leaseRevoke":
        return this.#isDoubtful(machine, step.id, step.alias);
      case "expire":
        return step.leases.some(({ id }) => this.#isDoubtful(machine, id, undefined));
      case "compact":
      case "time":
      case "auth":
      case "begin":
        return false;
      default:
        return assertNever(step);
    }
  }

  #readsLost(step: WriteCommand | TxnOperation): boolean {
    return [...rangesOf(step)].some((range) => this.#losses.mayHaveKeyIn(range));
  }

  /** Whether a lease that the salvaged store lacks may have existed. */
  #isLost(machine: KvStateMachine, given: number, alias: bigint | undefined): boolean {
    const id = machine.leaseNames.idOf(given, alias);
    if (machine.grantedLease(id) !== undefined) return false;
    if (alias !== undefined) return !this.#losses.leases.isEmpty;
    return id < this.#newLeasesFrom && this.#losses.isLeaseLost(id);
  }

  /** Whether a lease, or one of its keys, may be lost. */
  #isDoubtful(machine: KvStateMachine, given: number, alias: bigint | undefined): boolean {
    if (this.#isLost(machine, given, alias)) return true;
    const id = machine.leaseNames.idOf(given, alias);
    if (id === 0 || id >= this.#newLeasesFrom || this.#losses.keys === 0) return false;
    return this.#incompleteLeases.hasLease(id) || this.#losses.unlistedLeases.hasLease(id);
  }
}
