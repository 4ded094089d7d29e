import { keyToString } from "../../../wire/codec/key-string.ts";
import type { TxnCommand, TxnOperation } from "../../../wire/codec/kv-command.ts";
import { shownKey } from "../shown-key.ts";
import { refuse } from "./check-sizes.ts";
import { type RankedKey, rankKeys } from "./rank-keys.ts";

/** A put or a delete. */
interface Change extends RankedKey {
  readonly isPut: boolean;
  /** The end of a range delete; `undefined` for a single key. */
  readonly end: RankedKey | undefined;
  /** Identifies the enclosing operation in the branch by the index of its first change. */
  owner: number;
}

/** The index of each operation's first change, followed by the end index of the last operation. */
type Branch = readonly number[];

/**
 * Rejects a transaction that could put a key twice, or both put and delete it. Sorts the keys once,
 * because 10,000 operations would have 25 million pairs to compare.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function checkChanges(txn: TxnCommand): void {
  const changes: Change[] = [];
  const branches: Branch[] = [];
  collect(txn, changes, branches);
  if (branches.length === 0 || !changes.some(({ isPut }) => isPut)) return;
  const ends = changes.map(({ end }) => end).filter((end) => end !== undefined);
  rankKeys([...changes, ...ends]);
  for (const branch of branches) checkBranch(branch, changes);
}

/**
 * Only one of the two branches runs, so they may change the same keys and are checked separately.
 */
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
  const rangeEnd = isPut ? undefined : operation.rangeEnd;
  const end = rangeEnd && { bytes: rangeEnd, rank: 0 };
  return { bytes: operation.key, rank: 0, isPut, end, owner: 0 };
}

/**
 * Checks one branch. Changes with the same `owner` belong to one nested transaction, whose branches
 * are checked separately.
 */
function checkBranch(branch: Branch, all: Change[]): void {
  for (let at = 1; at < branch.length; at++) {
    const first = branch[at - 1]!;
    for (let index = first; index < branch[at]!; index++) all[index]!.owner = first;
  }
  // Sort a delete before the first put that it covers.
  const changes = all
    .slice(branch[0], branch.at(-1))
    .sort((a, b) => a.rank - b.rank || Number(a.isPut) - Number(b.isPut));
  // Inner branches are checked first. Leaving them sorted lets each outer sort merge in linear time.
  for (let at = 0; at < changes.length; at++) all[branch[0]! + at] = changes[at]!;
  // Track the furthest range end so far, the operation it belongs to, and the furthest range end
  // among all other operations.
  let reach = 0;
  let reachOwner = -1;
  let othersReach = 0;
  for (const change of changes) {
    const { isPut, rank, owner } = change;
    if (isPut && rank < (owner === reachOwner ? othersReach : reach)) refuseTwice(change.bytes);
    const to = endRankOf(change);
    if (owner !== reachOwner) othersReach = Math.max(othersReach, Math.min(reach, to));
    if (to <= reach) continue;
    reach = to;
    reachOwner = owner;
  }
}

/**
 * Returns the rank just past the last key that a change covers. An empty end means no upper bound.
 */
function endRankOf({ rank, end }: Change): number {
  if (end === undefined) return rank + 1;
  return end.bytes.length === 0 ? Number.POSITIVE_INFINITY : end.rank;
}

function refuseTwice(key: Uint8Array): never {
  refuse(
    `the transaction would change the key ${shownKey(keyToString(key))} twice; ` +
      "put each key only once, and don't delete a key that is put",
  );
}
