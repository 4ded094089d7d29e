import { invariant } from "../../../base/invariant.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { LeaseDeadline } from "../../../wire/codec/kv-command.ts";
import { varintSize } from "../../../wire/codec/wire-type.ts";
import { NUMBER_KEY_BYTES, numberAt, numberKey, putVarint } from "../pages/bytes.ts";
import type { Cell } from "../pages/cell.ts";
import type { Tree } from "../pages/tree.ts";
import type { TreeReader } from "../pages/tree-reader.ts";
import type { KeyRange } from "../prefix-range.ts";
import { DeadlineBounds } from "./deadline-bounds.ts";
import { type Lease, OWN_LEASE_IDS_FROM } from "./lease.ts";

/** Writes a cell whose payload is a list of varints. Returns whether the key existed. */
export function putNumbers(tree: Tree, key: string, numbers: readonly number[]): boolean {
  const existed = tree.seek(key);
  let bytes = 0;
  for (const number of numbers) bytes += varintSize(number);
  let at = tree.reserve(bytes, 0);
  for (const number of numbers) at = putVarint(tree.cursor.pages[0]!.bytes, at, number);
  tree.finish();
  return existed;
}

/** Removes a cell that must exist. */
export function removeCell(tree: Tree, key: string, what: string): void {
  invariant(tree.seek(key), () => `removing ${what} that does not exist`);
  tree.remove();
}

const isSession = 1;
const isWallClock = 2;
const hasAlias = 4;

/**
 * Writes a lease under its ID: flags, TTL, deadline, key limit or 0, and the halves of its alias if
 * it has one. Returns whether it existed.
 */
export function putLease(tree: Tree, lease: Lease): boolean {
  const { id, ttlMs, deadlineMs, session, alias, keysMax = 0, wallClock } = lease;
  const flags =
    (session ? isSession : 0) |
    (wallClock ? isWallClock : 0) |
    (alias === undefined ? 0 : hasAlias);
  const numbers = [flags, ttlMs, deadlineMs, keysMax];
  if (alias !== undefined) numbers.push(...aliasHalves(alias));
  return putNumbers(tree, numberKey(id), numbers);
}

export function aliasHalves(alias: bigint): readonly [high: number, low: number] {
  return [Number(BigInt.asUintN(32, alias >> 32n)), Number(BigInt.asUintN(32, alias))];
}

export function findLease(tree: TreeReader, id: number): Lease | undefined {
  const cell = tree.size === 0 ? undefined : tree.find(numberKey(id));
  return cell && leaseIn(cell);
}

/** Yields the leases from `fromId` on, in ID order. */
export function* leasesFrom(tree: TreeReader, fromId: number): Generator<Lease, void> {
  for (const cell of tree.cellsFrom(numberKey(fromId))) yield leaseIn(cell);
}

/** Yields the leases with these IDs, which must exist. */
export function* leasesWithIds(tree: TreeReader, ids: Iterable<number>): Generator<Lease, void> {
  for (const id of ids) {
    const lease = findLease(tree, id);
    invariant(lease !== undefined, () => `lease ${id} does not exist`);
    yield lease;
  }
}

export function leaseIn(cell: Cell): Lease {
  const id = numberAt(cell.bytes, cell.keyFrom);
  const flags = cell.varint();
  const ttlMs = cell.varint();
  const deadlineMs = cell.varint();
  const keysMax = cell.varint();
  const session = (flags & isSession) !== 0;
  const lease: Lease = { id, ttlMs, deadlineMs, session, own: id >= OWN_LEASE_IDS_FROM };
  if (flags <= isSession && keysMax === 0) return lease;
  if ((flags & isWallClock) !== 0) return { ...lease, wallClock: true };
  const alias =
    (flags & hasAlias) === 0
      ? undefined
      : BigInt.asIntN(64, (BigInt(cell.varint()) << 32n) | BigInt(cell.varint()));
  return { ...lease, ...(alias !== undefined && { alias }), ...(keysMax !== 0 && { keysMax }) };
}

/** The deadlines on one clock, as empty cells whose key is the deadline and the lease's ID. */
export class Deadlines {
  /** The earliest deadline. It is kept current, so that asking for it never reads a page. */
  nextMs: number | undefined;
  readonly bounds = new DeadlineBounds();
  readonly #tree: Tree;

  constructor(tree: Tree) {
    this.#tree = tree;
    this.#findNext();
  }

  get size(): number {
    return this.#tree.size;
  }

  add(lease: LeaseDeadline): void {
    putNumbers(this.#tree, deadlineKey(lease), noNumbers);
    if (this.nextMs === undefined || lease.deadlineMs < this.nextMs) this.nextMs = lease.deadlineMs;
  }

  remove(lease: LeaseDeadline): void {
    removeCell(this.#tree, deadlineKey(lease), "a deadline");
    if (lease.deadlineMs === this.nextMs) this.#findNext();
  }

  /** Counts the deadlines up to `nowMs`. */
  dueCount(nowMs: number): number {
    return this.#tree.rank(numberKey(Math.floor(nowMs) + 1));
  }

  /** Yields the deadlines up to `nowMs` in (deadline, ID) order, starting after `after`. */
  *due(nowMs: number, after?: LeaseDeadline): Generator<LeaseDeadline, void> {
    if (this.nextMs === undefined || this.nextMs > nowMs) return;
    for (const { bytes, keyFrom } of this.#tree.cellsFrom(after ? `${deadlineKey(after)}\0` : "")) {
      const deadlineMs = numberAt(bytes, keyFrom);
      if (deadlineMs > nowMs) return;
      yield { id: numberAt(bytes, keyFrom + NUMBER_KEY_BYTES), deadlineMs };
    }
  }

  #findNext(): void {
    const cell = this.#tree.size === 0 ? undefined : this.#tree.cursorAtRank(0).cell();
    this.nextMs = cell && numberAt(cell.bytes, cell.keyFrom);
  }
}

function deadlineKey({ id, deadlineMs }: LeaseDeadline): string {
  return numberKey(deadlineMs) + numberKey(id);
}

/** The keys of each lease, as empty cells whose key is the lease's ID and the user's key. */
export class LeaseKeys {
  readonly #tree: Tree;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  count(id: number): number {
    return this.#tree.count({ from: numberKey(id), to: numberKey(id + 1) });
  }

  has(id: number, key: string): boolean {
    return this.#tree.find(numberKey(id) + key) !== undefined;
  }

  hasIn(id: number, { from, to }: KeyRange): boolean {
    const lease = numberKey(id);
    return this.#tree.count({ from: lease + from, to: lease + to }) > 0;
  }

  /** Yields a lease's keys in byte order. */
  *of(id: number): Generator<string, void> {
    for (const { bytes, keyFrom, keyTo } of this.#tree.cellsFrom(numberKey(id))) {
      if (numberAt(bytes, keyFrom) !== id) return;
      yield keyToString(bytes, keyFrom + NUMBER_KEY_BYTES, keyTo);
    }
  }

  /** Returns false if the lease already has the key. */
  add(id: number, key: string): boolean {
    return !putNumbers(this.#tree, numberKey(id) + key, noNumbers);
  }

  delete(id: number, key: string): void {
    removeCell(this.#tree, numberKey(id) + key, "a key of a lease");
  }
}

const noNumbers: readonly number[] = [];
