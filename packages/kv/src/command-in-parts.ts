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
 * A large command that is applied in steps, with other work in between. All its changes belong to
 * one revision, which becomes visible with the last step. Until then, readers see the state before
 * the command:
 *
 * - `view` was taken before any change and serves reads, snapshots and hashes. It matches a node
 *   that has not applied the entry, and `lastApplied` has not advanced.
 * - The new revision's events are already in the history, but readers stop at the store's revision,
 *   and watches are notified only when it is complete.
 * - No other command is applied in between, so the steps have the same effect as a single apply. A
 *   crash leaves no partial state: the state is in memory, and the log is replayed.
 */
export class CommandInParts {
  /** The state before the command. */
  readonly view: KvView<IndexedState>;
  /** Statistics for the state before the command, which the view does not track. */
  readonly bytes: number;
  readonly leases: number;
  readonly #parts: InParts<WriteOutcome>;

  constructor(store: KvStore, command: LargeCommand, lastApplied: LogIndex) {
    this.view = new KvView(store.snapshot(), lastApplied);
    this.bytes = store.bytes;
    this.leases = store.leases.size;
    this.#parts = executeInParts(store, command);
  }

  /** Runs the next step. Returns the outcome after the last one. */
  next(): WriteOutcome | undefined {
    const part = this.#parts.next();
    return part.done ? part.value : undefined;
  }
}

/** Whether a command may change or compare so many keys that it should be applied in steps. */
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

/** Estimates how many keys a command changes. For a transaction, stops counting at `max`. */
function changesOf(
  store: KvStore,
  command: LargeCommand | DeleteRangeCommand | TxnCommand,
  max: number,
): number {
  const { leases } = store;
  if (command.kind === "deleteRange") {
    return command.rangeEnd === undefined ? 1 : store.records.count(spanRange(command));
  }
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
