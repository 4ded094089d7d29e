import { crc32 } from "node:zlib";
import { EngineError } from "../../../../base/errors.ts";
import type { LogId } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type {
  SnapshotFile,
  SnapshotStore,
  SnapshotWriter,
} from "../../../../raft/ports/snapshot-store.ts";

/** The persisted snapshots that a node finds after a restart. */
export interface SnapshotDisk {
  complete: { readonly label: SnapshotLabel; readonly bytes: Uint8Array }[];
  /** A partially received snapshot. */
  partial: { readonly label: SnapshotLabel; readonly bytes: Uint8Array } | undefined;
}

export type SnapshotOperation = "create" | "receive" | "open" | "write" | "commit" | "read";

/** An in-memory snapshot store. Each operation is asynchronous and can be made to fail. */
export class ManualSnapshots implements SnapshotStore {
  /** Called before every operation. Returning an error fails the operation. */
  fault: (operation: SnapshotOperation) => Error | undefined = () => undefined;
  /** Number of open writers and files. */
  handles = 0;
  detached = false;
  readonly disk: SnapshotDisk;
  readonly #clock: Clock;

  constructor(disk: SnapshotDisk, clock: Clock) {
    this.disk = disk;
    this.#clock = clock;
  }

  get newest(): SnapshotLabel | undefined {
    return this.disk.complete.at(-1)?.label;
  }

  get retained(): readonly SnapshotLabel[] {
    return this.disk.complete.map(({ label }) => label);
  }

  async create(lastIncluded: LogId): Promise<SnapshotWriter> {
    await this.operate("create");
    return new ManualWriter(this, { lastIncluded });
  }

  async receive(label: SnapshotLabel): Promise<SnapshotWriter> {
    await this.operate("receive");
    const { partial } = this.disk;
    if (partial !== undefined && sameLabel(partial.label, label)) {
      return new ManualWriter(this, label, partial.bytes);
    }
    this.disk.partial = undefined;
    return new ManualWriter(this, label);
  }

  async open(lastIncluded: LogId): Promise<SnapshotFile> {
    await this.operate("open");
    const found = this.disk.complete.find(
      ({ label }) => label.lastIncluded.index === lastIncluded.index,
    );
    if (found === undefined)
      throw new EngineError("INVALID_REQUEST", "the snapshot is not retained");
    this.handles += 1;
    let open = true;
    return {
      label: found.label,
      read: async (position, length) => {
        await this.operate("read");
        return found.bytes.slice(position, position + length);
      },
      pieces: (pieceBytes) => this.#pieces(found, pieceBytes),
      close: async () => {
        if (open) this.handles -= 1;
        open = false;
      },
    };
  }

  /** Yields once, then throws any injected fault. Never settles after a crash. */
  async operate(operation: SnapshotOperation): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.defer(resolve));
    if (this.detached) await new Promise<never>(() => undefined);
    const error = this.fault(operation);
    if (error !== undefined) throw error;
  }

  keepPartial(label: SnapshotLabel, bytes: Uint8Array): void {
    if (!this.detached) this.disk.partial = { label, bytes };
  }

  dropPartial(): void {
    this.disk.partial = undefined;
  }

  keep(label: SnapshotLabel, bytes: Uint8Array): void {
    this.disk.partial = undefined;
    this.disk.complete.push({ label, bytes });
    this.disk.complete.sort((a, b) => a.label.lastIncluded.index - b.label.lastIncluded.index);
    this.disk.complete = this.disk.complete.slice(-2);
  }

  async *#pieces(
    { label, bytes }: SnapshotDisk["complete"][number],
    pieceBytes: number,
  ): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      await this.operate("read");
      yield bytes.slice(at, at + pieceBytes);
    }
    if (!Buffer.from(checksumOf(bytes)).equals(label.checksum)) {
      throw new EngineError("DATA_CORRUPTION", "snapshot checksum mismatch");
    }
  }
}

class ManualWriter implements SnapshotWriter {
  readonly #store: ManualSnapshots;
  /** The checksum and size are known in advance only for a received snapshot. */
  readonly #label: Pick<SnapshotLabel, "lastIncluded"> & Partial<SnapshotLabel>;
  #content: Uint8Array;
  #open = true;

  constructor(
    store: ManualSnapshots,
    label: Pick<SnapshotLabel, "lastIncluded"> & Partial<SnapshotLabel>,
    content: Uint8Array = new Uint8Array(0),
  ) {
    this.#store = store;
    this.#label = label;
    this.#content = content;
    store.handles += 1;
  }

  get bytes(): number {
    return this.#content.length;
  }

  async write(bytes: Uint8Array): Promise<void> {
    const taken = bytes.slice();
    await this.#store.operate("write");
    this.#content = new Uint8Array(Buffer.concat([this.#content, taken]));
    // Partially received data survives a crash.
    const { lastIncluded, checksum, bytes: total } = this.#label;
    if (checksum === undefined || total === undefined) return;
    this.#store.keepPartial({ lastIncluded, checksum, bytes: total }, this.#content);
  }

  async commit(): Promise<SnapshotLabel> {
    await this.#store.operate("commit");
    const checksum = checksumOf(this.#content);
    const announced = this.#label.checksum;
    if (announced !== undefined && !Buffer.from(announced).equals(checksum)) {
      throw new EngineError("DATA_CORRUPTION", "the checksum does not match the announced one");
    }
    const { lastIncluded } = this.#label;
    const label = { lastIncluded, checksum, bytes: this.#content.length };
    this.#store.keep(label, this.#content);
    this.#close();
    return label;
  }

  async abort(): Promise<void> {
    if (this.#open && this.#label.checksum !== undefined) this.#store.dropPartial();
    this.#close();
  }

  async suspend(): Promise<void> {
    this.#close();
  }

  #close(): void {
    if (this.#open) this.#store.handles -= 1;
    this.#open = false;
  }
}

function sameLabel(a: SnapshotLabel, b: SnapshotLabel): boolean {
  if (a.lastIncluded.index !== b.lastIncluded.index || a.bytes !== b.bytes) return false;
  return Buffer.from(a.checksum).equals(b.checksum);
}

/** A cheap 32-byte checksum, good enough for tests. */
function checksumOf(bytes: Uint8Array): Uint8Array {
  const checksum = new Uint8Array(32);
  new DataView(checksum.buffer).setUint32(0, crc32(bytes));
  return checksum;
}
