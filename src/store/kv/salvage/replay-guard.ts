import type { LogIndex } from "../../../base/ids.ts";
import { assertNever } from "../../../base/invariant.ts";
import type { TxnOperation } from "../../../wire/codec/kv-command.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import { decodeLogged } from "../check/decode-command.ts";
import { rangesOf } from "../commands.ts";
import type { KvStateMachine } from "../kv-state-machine.ts";
import { OWN_LEASE_IDS_FROM } from "../leases/lease.ts";
import { numberKey } from "../pages/bytes.ts";
import { spanRange } from "../prefix-range.ts";
import type { KeyLosses } from "./key-losses.ts";
import type { LeaseSalvage } from "./lease-salvage.ts";
import type { StoreSalvage } from "./store-salvage.ts";
import type { StoredRoot } from "./stored-root.ts";

/**
 * Decides whether a command has the same effect on a salvaged store as it had on the whole one.
 * A put that reads nothing is always safe, and so is a delete of one key. But if that key may be
 * lost, it is unknown whether the revision advanced, so no later command may depend on revisions.
 */
export class ReplayGuard {
  readonly #losses: KeyLosses;
  readonly #leases: LeaseSalvage;
  readonly #revision: number;
  /** The ID of the first implicit lease that was created after the checkpoint. */
  readonly #newLeasesFrom: number;
  /** The last entry before which the revisions are certain. */
  #revisionsKnownTo = Number.POSITIVE_INFINITY;

  constructor(root: StoredRoot, { losses, leases }: StoreSalvage) {
    this.#losses = losses;
    this.#leases = leases;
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
    if (index > this.#revisionsKnownTo && readsRevisions(step)) return true;
    switch (step.kind) {
      case "put":
        if (this.#isDoubtful(machine, step.lease ?? 0, step.leaseAlias)) return true;
        return (step.keepLease === true || step.keepValue === true) && this.#readsLost(step);
      case "range":
        return (step.revision !== 0 && step.revision < this.#revision) || this.#readsLost(step);
      case "delete":
        if (this.#readsLost(step)) this.#revisionsKnownTo = Math.min(this.#revisionsKnownTo, index);
        return false;
      case "deleteRange":
      case "compareAndSwap":
      case "exchange":
      case "add":
        return this.#readsLost(step);
      case "txn":
        if (step.compares.some((compare) => losses.mayHaveKeyIn(spanRange(compare)))) return true;
        return [...step.success, ...step.failure].some((one) => this.#depends(machine, index, one));
      case "leaseGrant": {
        if (step.alias !== undefined) return !this.#leases.damaged.isEmpty;
        // The store picks the first free ID from the entry's index on.
        const to = numberKey(step.id === 0 ? OWN_LEASE_IDS_FROM : step.id + 1);
        return this.#leases.damaged.overlaps({ from: numberKey(step.id || index), to });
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
    if (alias !== undefined) return !this.#leases.damaged.isEmpty;
    return id < this.#newLeasesFrom && this.#leases.isLost(id);
  }

  /** Whether a lease, or one of its keys, may be lost. */
  #isDoubtful(machine: KvStateMachine, given: number, alias: bigint | undefined): boolean {
    if (this.#isLost(machine, given, alias)) return true;
    const id = machine.leaseNames.idOf(given, alias);
    if (id === 0 || id >= this.#newLeasesFrom || this.#losses.isEmpty) return false;
    return this.#leases.mayLackKey(id);
  }
}

function readsRevisions(step: WriteCommand | TxnOperation): boolean {
  if (step.kind === "txn") return step.compares.some(({ target }) => target.endsWith("Revision"));
  return step.kind === "exchange" || step.kind === "range";
}
