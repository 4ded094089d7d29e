import type { DeleteRangeCommand, TxnCommand, TxnOperation, WriteCommand } from "@d-engine/codec";
import type { LogIndex } from "@d-engine/core";
import { executeInParts, type LargeCommand, mayBeLarge } from "./execute.js";
import { countsHistory } from "./handlers/txn.js";
import type { KvStore } from "./kv-store.js";
import { KvView } from "./kv-view.js";
import { type InParts, PART_KEYS } from "./parts.js";
import { spanRange } from "./prefix-range.js";
import type { IndexedState } from "./store-state.js";
import { planInParts } from "./txn/txn-plan.js";
import type { WriteOutcome } from "./write-outcome.js";

/**
 * A large command that is being executed in parts, with other work of the node in between. All of its
 * changes are of one revision, which begins to exist with the last part. Until then whoever reads gets
 * the state before it:
 *
 * - `view` was taken before anything was changed, and answers reads, snapshots and hashes. It is what
 *   a node holds that has not applied the entry, and is labelled so: `lastApplied` has not moved.
 * - The events of the new revision lie in the history already, but nobody visits those beyond the
 *   store's revision, and watches are told of a revision when it is complete.
 * - Nothing else is applied meanwhile, so the parts together change what the whole would have changed.
 *   A crash leaves nothing behind: the state is in memory, and the log is applied anew.
 */
export class CommandInParts {
  /** The state before the command. */
  readonly view: KvView<IndexedState>;
  /** Of that state, what the view does not know. */
  readonly bytes: number;
  readonly leases: number;
  readonly #parts: InParts<WriteOutcome>;

  constructor(store: KvStore, command: LargeCommand, lastApplied: LogIndex) {
    this.view = new KvView(store.snapshot(), lastApplied);
    this.bytes = store.bytes;
    this.leases = store.leases.size;
    this.#parts = executeInParts(store, command);
  }

  /** Does the next part; the outcome comes with the last one. */
  next(): WriteOutcome | undefined {
    const part = this.#parts.next();
    return part.done ? part.value : undefined;
  }
}

/** Whether a command may change or compare so many keys that others should not wait for all of them. */
export function isLarge(store: KvStore, command: WriteCommand): command is LargeCommand {
  if (!mayBeLarge(command)) return false;
  if (changesOf(store, command, PART_KEYS) >= PART_KEYS) return true;
  return (
    command.kind === "txn" && comparesRanges(command) && !planInParts(store, command).next().done
  );
}

function comparesRanges({ compares, success, failure }: TxnCommand): boolean {
  const isInner = (operation: TxnOperation): boolean =>
    operation.kind === "txn" && comparesRanges(operation);
  return (
    compares.some(({ rangeEnd }) => rangeEnd !== undefined) ||
    success.some(isInner) ||
    failure.some(isInner)
  );
}

/** About how many keys the command changes; of a transaction, it stops at `max` operations. */
function changesOf(
  store: KvStore,
  command: LargeCommand | DeleteRangeCommand | TxnCommand,
  max: number,
): number {
  const { leases } = store;
  if (command.kind === "deleteRange") return store.records.count(spanRange(command));
  if (command.kind === "leaseRevoke")
    return leases.keyCount(leases.idOf(command.id, command.alias));
  if (command.kind === "expire") {
    return command.leases.reduce((keys, { id }) => keys + leases.keyCount(id), 0);
  }
  let keys = 0;
  for (const branch of [command.success, command.failure]) {
    for (const operation of branch) {
      if (keys >= max) return keys;
      if (operation.kind === "range" && countsHistory(operation)) return max;
      const isSingle = operation.kind === "put" || operation.kind === "range";
      keys += isSingle ? 1 : changesOf(store, operation, max - keys);
    }
  }
  return keys;
}
