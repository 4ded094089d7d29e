import { keyToString, type TxnCommand, type TxnOperation } from "@d-engine/codec";
import { spanRange } from "../prefix-range.js";
import { shownKey } from "../shown-key.js";
import { refuse } from "./check-sizes.js";
import { sortKeys } from "./sort-keys.js";

/** A put or a delete. */
interface Change {
  readonly isPut: boolean;
  readonly key: string;
  /** `undefined` for a single key. */
  readonly end: string | undefined;
  /** The same keys as indexes [`from`, `to`) into the sorted keys and ends of all changes. */
  from: number;
  to: number;
  /** In the branch being checked, the first change of the operation that contains this one. */
  owner: number;
}

/** For each operation of a branch the index of its first change, and then the end of the last one's. */
type Branch = readonly number[];

/**
 * Refuses a transaction that could put a key twice, or put and delete it. Sorts the keys once instead
 * of comparing all pairs, of which 10,000 operations have 25 million.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function checkChanges(txn: TxnCommand): void {
  const changes: Change[] = [];
  const branches: Branch[] = [];
  collect(txn, changes, branches);
  if (branches.length === 0 || !changes.some(({ isPut }) => isPut)) return;
  rank(changes);
  for (const branch of branches) checkBranch(branch, changes);
}

/** Only one of the two branches runs, so they may change the same keys, and are checked apart. */
function collect({ success, failure }: TxnCommand, changes: Change[], branches: Branch[]): void {
  for (const operations of [success, failure]) {
    const branch = [changes.length];
    for (const operation of operations) {
      if (operation.kind === "txn") collect(operation, changes, branches);
      else if (operation.kind !== "range") changes.push(changeOf(operation));
      if (changes.length !== branch.at(-1)) branch.push(changes.length);
    }
    if (branch.length > 2) branches.push(branch);
  }
}

function changeOf(operation: Extract<TxnOperation, { kind: "put" | "deleteRange" }>): Change {
  const isPut = operation.kind === "put";
  const range = isPut || operation.rangeEnd === undefined ? undefined : spanRange(operation);
  const key = range?.from ?? keyToString(operation.key);
  return { isPut, key, end: range?.to, from: 0, to: 0, owner: 0 };
}

function rank(changes: readonly Change[]): void {
  const indexes = new Map<string, number>();
  for (const { key, end } of changes) {
    indexes.set(key, 0);
    if (end !== undefined) indexes.set(end, 0);
  }
  let next = 0;
  for (const key of sortKeys([...indexes.keys()])) indexes.set(key, next++);
  for (const change of changes) {
    change.from = indexes.get(change.key)!;
    change.to = change.end === undefined ? change.from + 1 : indexes.get(change.end)!;
  }
}

/** Changes with the same owner belong to one inner transaction, whose branches are checked by themselves. */
function checkBranch(branch: Branch, all: readonly Change[]): void {
  for (let at = 1; at < branch.length; at++) {
    const first = branch[at - 1]!;
    for (let index = first; index < branch[at]!; index++) all[index]!.owner = first;
  }
  // A delete comes before the first put that it covers.
  const changes = all
    .slice(branch[0], branch.at(-1))
    .sort((a, b) => a.from - b.from || Number(a.isPut) - Number(b.isPut));
  // How far the changes so far reach, whose reach that is, and how far those of all other owners reach.
  let reach = 0;
  let reachOwner = -1;
  let othersReach = 0;
  for (const { isPut, key, from, to, owner } of changes) {
    if (isPut && from < (owner === reachOwner ? othersReach : reach)) refuseTwice(key);
    if (owner !== reachOwner) othersReach = Math.max(othersReach, Math.min(reach, to));
    if (to <= reach) continue;
    reach = to;
    reachOwner = owner;
  }
}

function refuseTwice(key: string): never {
  refuse(
    `the transaction would change the key ${shownKey(key)} twice; ` +
      "put each key only once, and don't delete a key that is put",
  );
}
