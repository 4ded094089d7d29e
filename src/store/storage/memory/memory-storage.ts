import { EngineError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { checkOptionNames } from "../../../base/unknown-option.ts";
import type {
  NodeIdentity,
  OpenedStorage,
  OpenStorageOptions,
  StorageEngine,
} from "../../../raft/ports/storage-engine.ts";
import { nodeClock } from "../node/node-clock.ts";
import {
  type MemoryLogContent,
  newMemoryLogContent,
  reconcileContent,
} from "./memory-log-content.ts";
import { MemoryLogStore } from "./memory-log-store.ts";
import {
  type MemorySnapshotContent,
  MemorySnapshotStore,
  newMemorySnapshotContent,
} from "./memory-snapshot-store.ts";

/** Options for `MemoryStorage`. */
export interface MemoryStorageOptions {
  /**
   * Number of complete snapshots to keep.
   * @defaultValue 2
   */
  readonly snapshotsKept?: number;
}

/**
 * In-memory storage for tests and simulation. It follows the same contract as file storage,
 * including numbered asynchronous writes, which become "durable" in a later event-loop iteration.
 * Data lasts as long as the object, so `open` after `close` or `crash` recovers what was persisted.
 */
export class MemoryStorage implements StorageEngine {
  readonly #clock: Clock;
  #identity: NodeIdentity | undefined;
  readonly #content: MemoryLogContent = newMemoryLogContent();
  readonly #snapshotContent: MemorySnapshotContent = newMemorySnapshotContent();
  readonly #options: Required<MemoryStorageOptions>;
  #log: MemoryLogStore | undefined;
  #snapshots: MemorySnapshotStore | undefined;

  /** The default `clock` is the real one. */
  constructor(clock: Clock = nodeClock, options: MemoryStorageOptions = {}) {
    checkOptionNames("MemoryStorage", options, ["sha256", "snapshotsKept"]);
    this.#clock = clock;
    this.#options = { snapshotsKept: 2, ...options };
  }

  /** Rejects with `DATA_DIR_LOCKED` if the storage is already open. */
  async open(options: OpenStorageOptions): Promise<OpenedStorage> {
    if (this.#log !== undefined) {
      throw new EngineError(
        "DATA_DIR_LOCKED",
        "this memory storage is already open: close it first",
      );
    }
    this.#identity ??= await options.createIdentity();
    const { snapshotsKept } = this.#options;
    const snapshots = new MemorySnapshotStore(this.#snapshotContent, snapshotsKept);
    reconcileContent(this.#content, snapshots.newest?.lastIncluded);
    const log = new MemoryLogStore(this.#clock, this.#content);
    this.#log = log;
    this.#snapshots = snapshots;
    let closing: Promise<void> | undefined;
    const close = (): Promise<void> => {
      closing ??= log
        .close()
        .then(() => snapshots.close())
        .finally(() => this.#end(log));
      return closing;
    };
    return { identity: this.#identity, log, snapshots, close };
  }

  /** Simulates a crash: unpersisted writes are lost, and no listener is notified. */
  crash(...extra: []): void {
    checkOptionNames("crash", Object(extra.at(0)), []);
    invariant(this.#log !== undefined, "cannot crash a storage that is not open");
    this.#log.crash();
    this.#snapshots?.crash();
    this.#end(this.#log);
  }

  #end(log: MemoryLogStore): void {
    if (this.#log === log) this.#log = undefined;
  }
}
