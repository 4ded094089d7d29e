import type { LogIndex } from "../../base/ids.ts";
import type { WriteCommand } from "../../wire/codec/write-command.ts";
import { executeInParts } from "./execute.ts";
import type { KvStore } from "./kv-store.ts";
import { KvView } from "./kv-view.ts";
import type { FilePin } from "./pages/file-pins.ts";
import type { InParts } from "./parts.ts";
import type { IndexedState } from "./store-state.ts";
import type { WriteOutcome } from "./write-outcome.ts";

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
 *   crash leaves no partial state: no checkpoint is taken in between, and the log is replayed.
 */
export class CommandInParts {
  /** The state before the command. It is readable only until `release`; see `share`. */
  readonly view: KvView<IndexedState>;
  /** Statistics for the state before the command, which the view does not track. */
  readonly bytes: number;
  readonly leases: number;
  /** Gives up the view's hold on its files. Call it when the command ends or is abandoned. */
  readonly release: () => void;
  readonly #pin: FilePin;
  readonly #parts: InParts<WriteOutcome>;

  constructor(store: KvStore, command: WriteCommand, lastApplied: LogIndex) {
    const { space } = store.forest;
    // On a full disk, the next write may have to wait until this view's files are deleted.
    const { state, pin } = space.withOwnPin(() => ({ state: store.snapshot(), pin: space.pin }));
    this.#pin = pin;
    this.view = new KvView(state, lastApplied);
    this.release = this.view.hold();
    this.bytes = store.bytes;
    this.leases = store.leases.size;
    this.#parts = executeInParts(store, command, (lastApplied + 1) as LogIndex);
  }

  /** Returns the view for a reader that may outlast the command. */
  share(): KvView<IndexedState> {
    this.#pin.lingers = true;
    this.#pin.idleTicks = 0;
    return this.view;
  }

  /** Runs the next step. Returns the outcome after the last one. */
  next(): WriteOutcome | undefined {
    const part = this.#parts.next();
    return part.done ? part.value : undefined;
  }
}
