import { assertNever } from "../../../base/invariant.ts";
import { DamagedPage } from "../../../raft/ports/page-store.ts";
import type { LeaseDeadline, TxnOperation } from "../../../wire/codec/kv-command.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import { rangesOf } from "../commands.ts";
import { hasTtl } from "../exchange/check-exchange.ts";
import { firstPutOf } from "../handlers/add.ts";
import type { KvStore } from "../kv-store.ts";
import { OWN_LEASE_IDS_FROM } from "../leases/lease.ts";
import { numberKey } from "../pages/bytes.ts";
import { checkIntact } from "../pages/check-intact.ts";
import { isReadable } from "../pages/damage-list.ts";
import { TREE_NAMES, type TreeName } from "../pages/forest.ts";
import { aboveEveryByte, isSingleKey, type KeyRange, lowestByte } from "../prefix-range.ts";

const everything: KeyRange = { from: "", to: aboveEveryByte };
/** While the history or the leases have damage, a write to a range with more keys is refused. */
const examinedKeysMax = 10_000;

/**
 * Keeps commands that would need a page that is known to be damaged out of the log, where they would
 * stop the node at every start (rule: damage-stays-reported). Safety does not depend on it: a command
 * that it misses stops the node. An instance serves one version of the list of damage.
 */
export class DamageGuard {
  readonly store: KvStore;
  readonly version: number;
  /** The trees with damage, other than the records, which are too large to search. */
  readonly #damaged: readonly TreeName[];
  /** The leases that cannot expire. Each sweep would examine them again. */
  readonly #stuck = new Set<number>();

  constructor(store: KvStore) {
    const { trees, space } = store.forest;
    this.store = store;
    this.#damaged = TREE_NAMES.filter(
      (name) => name !== "records" && !isReadable(() => checkIntact(trees[name], everything)),
    );
    this.version = space.pager.damage.version;
  }

  /** @throws DamagedPage */
  check(command: WriteCommand): void {
    for (const range of rangesOf(command)) this.#checkKeys(range);
    this.#checkStep(command, Math.max(command.stampMs ?? 0, this.store.leases.nowMs));
  }

  mayExpire(id: number): boolean {
    if (!this.#stuck.has(id) && isReadable(() => this.#checkLeaseEnd(id))) return true;
    this.#stuck.add(id);
    return false;
  }

  /** Yields the leases that can expire, as far as `due` can be read. */
  *expirable(due: Iterable<LeaseDeadline>): Generator<LeaseDeadline, void> {
    try {
      for (const lease of due) if (this.mayExpire(lease.id)) yield lease;
    } catch (error) {
      if (!(error instanceof DamagedPage)) throw error;
    }
  }

  #checkStep(step: WriteCommand | TxnOperation, nowMs: number): void {
    const { leases, history } = this.store;
    switch (step.kind) {
      case "put":
        this.#checkLease(leases.idOf(step.lease ?? 0, step.leaseAlias));
        if (step.ttlMs !== 0) this.#checkLeaseCells("deadlines", nowMs + step.ttlMs);
        if (step.expiresAtMs !== undefined)
          this.#checkLeaseCells("wallDeadlines", step.expiresAtMs);
        return;
      case "add":
        return this.#checkStep(firstPutOf(step, new Uint8Array(0)), nowMs);
      case "txn":
        for (const one of [...step.success, ...step.failure]) this.#checkStep(one, nowMs);
        return;
      case "range":
        if (step.revision !== 0) this.#checkTree("events", everything);
        return;
      case "exchange":
        if (!hasTtl(step)) return;
        this.#checkTree("deadlines", everything);
        return this.#checkLeaseCells("deadlines", nowMs);
      case "leaseGrant":
        if (step.alias !== undefined) this.#checkTree("aliases", everything);
        return this.#checkLeaseCells(
          "deadlines",
          nowMs + step.ttlMs,
          step.id || OWN_LEASE_IDS_FROM - 1,
        );
      case "leaseKeepAlive": {
        const id = leases.idOf(step.id, step.alias);
        this.#checkLease(id);
        return this.#checkNumber("deadlines", nowMs + (leases.get(id)?.ttlMs ?? 0));
      }
      case "leaseRevoke":
        return this.#checkLeaseEnd(leases.idOf(step.id, step.alias));
      case "compact":
        return history.prepareCompaction(step.revision);
      case "delete":
      case "deleteRange":
      case "compareAndSwap":
      case "expire":
      case "time":
      case "auth":
      case "begin":
        return;
      default:
        assertNever(step);
    }
  }

  /** A change also appends an event, detaches the key's lease, and may redirect an event's link. */
  #checkKeys(range: KeyRange): void {
    const { records, history, revision, forest } = this.store;
    this.#checkTree("records", range);
    if (this.#damaged.length === 0) return;
    this.#checkNumber("events", revision + 1);
    if (records.count(range) > examinedKeysMax) throw forest.space.pager.damage.first;
    records.walk(range, (_, { version, modRevision, lease }) => {
      const mayHaveLink = version === 1 && modRevision >= history.oldestEventRevision;
      if (mayHaveLink) this.#checkNumber("events", modRevision);
      this.#checkLease(lease);
      return true;
    });
  }

  #checkLease(id: number): void {
    const lease = id === 0 ? undefined : this.store.leases.get(id);
    if (lease === undefined) return;
    if (lease.alias !== undefined) this.#checkTree("aliases", everything);
    this.#checkLeaseCells(lease.wallClock ? "wallDeadlines" : "deadlines", lease.deadlineMs, id);
  }

  /** Checks the cells that a lease has or would get. An implicit lease gets the highest ID. */
  #checkLeaseCells(
    deadlines: TreeName,
    deadlineMs: number,
    id = Number.MAX_SAFE_INTEGER - 1,
  ): void {
    this.#checkNumber("leases", id);
    this.#checkNumber("leaseKeys", id);
    this.#checkNumber(deadlines, deadlineMs);
  }

  #checkLeaseEnd(id: number): void {
    this.#checkLease(id);
    for (const key of this.store.leases.keysOf(id))
      this.#checkKeys({ from: key, to: key + lowestByte });
  }

  #checkNumber(name: TreeName, number: number): void {
    this.#checkTree(name, { from: numberKey(number), to: numberKey(number + 1) });
  }

  #checkTree(name: TreeName, range: KeyRange): void {
    if (name !== "records" && !this.#damaged.includes(name)) return;
    const tree = this.store.forest.trees[name];
    checkIntact(tree, range);
    const start = tree.cursorAt(range.from);
    if (isSingleKey(range)) return;
    // A walk reads one cell beyond its range, and a new lease may join the leaf before.
    if (name !== "events") start.previous();
    tree.cursorAt(range.to).settle();
  }
}
