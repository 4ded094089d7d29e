import type { LogId, LogIndex } from "../../base/ids.ts";
import type { SnapshotLabel } from "../../raft/message.ts";
import type {
  SnapshotFile,
  SnapshotStore,
  SnapshotWriter,
} from "../../raft/ports/snapshot-store.ts";

export interface SnapshotWatch {
  /** Called when a snapshot is durable under its final name. */
  durable(label: SnapshotLabel): void;
  /** Called when an interrupted download resumes. */
  resumed(): void;
  /** Called before the snapshots up to `index` are removed. */
  removing(index: LogIndex): void;
}

/** Wraps a snapshot store to report which snapshots become durable. */
export class ObservedSnapshots implements SnapshotStore {
  readonly #store: SnapshotStore;
  readonly #watch: SnapshotWatch;

  constructor(store: SnapshotStore, watch: SnapshotWatch) {
    this.#store = store;
    this.#watch = watch;
  }

  /** @internal */
  get newHash(): SnapshotStore["newHash"] {
    return this.#store.newHash;
  }

  get newest(): SnapshotLabel | undefined {
    return this.#store.newest;
  }

  get retained(): readonly SnapshotLabel[] {
    return this.#store.retained;
  }

  async create(lastIncluded: LogId): Promise<SnapshotWriter> {
    return this.#observed(await this.#store.create(lastIncluded));
  }

  async removeDisplaced(): Promise<void> {
    await this.#store.removeDisplaced?.();
  }

  async removeUpTo(index: LogIndex): Promise<void> {
    this.#watch.removing(index);
    await this.#store.removeUpTo?.(index);
  }

  async receive(label: SnapshotLabel): Promise<SnapshotWriter> {
    const writer = await this.#store.receive(label);
    if (writer.bytes > 0) this.#watch.resumed();
    return this.#observed(writer);
  }

  open(lastIncluded: LogId): Promise<SnapshotFile> {
    return this.#store.open(lastIncluded);
  }

  #observed(writer: SnapshotWriter): SnapshotWriter {
    return {
      get bytes() {
        return writer.bytes;
      },
      write: (bytes) => writer.write(bytes),
      commit: async () => {
        const label = await writer.commit();
        this.#watch.durable(label);
        return label;
      },
      abort: () => writer.abort(),
      suspend: () => writer.suspend(),
    };
  }
}
