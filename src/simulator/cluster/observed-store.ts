import type { LogIndex } from "../../base/ids.ts";
import type { ChangedPages } from "../../raft/ports/page-store.ts";
import {
  APPLY_AGAIN,
  type StateRestoration,
  type StateSnapshot,
} from "../../raft/ports/state-machine.ts";
import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import type { PageSizes } from "../../store/kv/pages/pager.ts";
import type { WriteOutcome } from "../../store/kv/write-outcome.ts";
import { decodeWriteCommand } from "../../wire/codec/write-command-decoder.ts";
import { hashBytes } from "../checkers/mirror-log.ts";
import type { AppliedEntry } from "../checkers/witness.ts";
import { toName } from "../workload/call.ts";

/** Observes a state machine. */
export interface MachineWatch {
  applied(entry: AppliedEntry): void;
  /** Called when the state is frozen for a snapshot. */
  frozen(): void;
  /** Called when a snapshot or a checkpoint has replaced the state. */
  restored(lastApplied: LogIndex, from?: "checkpoint"): void;
  /** Called when a snapshot that is being loaded writes pages to free memory. @internal */
  spilled?(): void;
  /** @internal */
  readonly pageSizes?: Partial<PageSizes> | undefined;
  /** Runs a checker's inspection without charging the node for the work. */
  aside?<T>(look: () => T): T;
}

/** The production state machine, reporting each applied entry to the checkers. */
export class ObservedStore extends KvStateMachine {
  readonly #watch: MachineWatch;

  constructor(watch: MachineWatch) {
    super(undefined, watch.pageSizes ?? {});
    this.#watch = watch;
    this.appliesInParts = true;
  }

  override apply(index: LogIndex, bytes: Uint8Array): WriteOutcome {
    const before = this.revision;
    const outcome: unknown = super.apply(index, bytes);
    if (outcome === APPLY_AGAIN) return APPLY_AGAIN as unknown as WriteOutcome;
    // The checkers read large values too, when they compare the events.
    const report = () => this.#applied(index, bytes, before, outcome as WriteOutcome);
    if (this.#watch.aside === undefined) report();
    else this.#watch.aside(report);
    return outcome as WriteOutcome;
  }

  #applied(index: LogIndex, bytes: Uint8Array, before: number, outcome: WriteOutcome): void {
    const events: KvEvent[] = [];
    if (this.revision !== before) {
      this.events(before + 1, undefined, (event) => {
        events.push(event);
        return true;
      });
    }
    const stored = { bytes, outcome, events };
    this.#watch.applied({ index, hash: hashBytes(bytes), attempt: attemptOf(bytes), stored });
  }

  override snapshot(): StateSnapshot {
    this.#watch.frozen();
    return super.snapshot();
  }

  override restore(): StateRestoration {
    return this.#observed(super.restore());
  }

  override restoreCheckpoint(): StateRestoration {
    return this.#observed(super.restoreCheckpoint(), "checkpoint");
  }

  #observed(restoration: StateRestoration, from?: "checkpoint"): StateRestoration {
    const { changedPages } = restoration;
    return {
      ...(changedPages && { changedPages: observeSpills(changedPages, this.#watch) }),
      abandon: () => restoration.abandon?.(),
      add: (record) => restoration.add(record),
      finish: (lastApplied) => {
        restoration.finish(lastApplied);
        this.#watch.restored(lastApplied, from);
      },
    };
  }

  override skip(index: LogIndex): void {
    super.skip(index);
    this.#watch.applied({ index, hash: 0, attempt: undefined });
  }
}

function observeSpills(pages: ChangedPages, watch: MachineWatch): ChangedPages {
  return {
    get changedBytes() {
      return pages.changedBytes;
    },
    changedBytesMax: pages.changedBytesMax,
    flush: (file) => {
      watch.spilled?.();
      return pages.flush(file);
    },
  };
}

/**
 * Identifies an attempt by its value, which simulated clients write only once. Session writes are
 * skipped: they may be applied again as no-ops, which the reference model checks.
 */
function attemptOf(bytes: Uint8Array): string | undefined {
  const command = decodeWriteCommand(bytes);
  if (command.kind === "none" || command.mark !== undefined) return undefined;
  if (command.kind === "txn") {
    const put = [...command.success, ...command.failure].find(({ kind }) => kind === "put");
    // The keys of locks have no value.
    return put?.kind === "put" && put.value.length > 0 ? toName(put.value) : undefined;
  }
  const isWrite = ["put", "compareAndSwap"].includes(command.kind);
  return isWrite && "value" in command ? toName(command.value) : undefined;
}
