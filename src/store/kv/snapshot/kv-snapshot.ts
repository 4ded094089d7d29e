import type { LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { SnapshotRecord, StateSnapshot } from "../../../raft/ports/state-machine.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import { authSnapshotRecords } from "../auth/auth-snapshot.ts";
import type { KvEvent } from "../history/kv-event.ts";
import type { KvView } from "../kv-view.ts";
import { leaseSnapshotRecords } from "../leases/lease-snapshot.ts";
import type { KvRecord } from "../records/record.ts";
import type { StoreState } from "../store-state.ts";
import { storedEventSize, writeStoredEvent } from "./event-codec.ts";
import { eventKeyBytes, writeEventKey } from "./event-key.ts";
import { KV_NAMESPACE } from "./namespaces.ts";
import {
  encodeStoreEnd,
  encodeStoreState,
  storedRecordSize,
  writeStoredRecord,
} from "./store-codec.ts";

/** Maximum size of the revision bitmap (2 MiB). Revisions this far apart share a bit. */
const bitsMax = 2 ** 24;

/**
 * Reads a view of the store as snapshot records. The cost of `next` depends on what it returns and
 * on the tree depth, not on the size of the store.
 *
 * The returned records are copies owned by the caller.
 */
export class KvSnapshot implements StateSnapshot {
  readonly lastApplied: LogIndex;
  #view: KvView | undefined;
  readonly #releaseFiles: (() => void) | undefined;
  #step: "state" | "records" | "events" | "leases" | "end" | "done" = "state";
  #lastKey = "";
  /** Revisions that wrote a current record. Events of other revisions need no lookup. */
  readonly #present: RevisionMarks;
  /** Position of the next event. */
  #revision = 0;
  #place = 0;
  /** Leases, sessions, users and roles. */
  #leases: Iterator<SnapshotRecord> | undefined;

  /** With `origin`, it continues from that reader's position, and relies on its hold. */
  constructor(view: KvView, origin?: KvSnapshot) {
    this.#view = view;
    this.lastApplied = view.lastApplied;
    if (origin === undefined) {
      this.#releaseFiles = view.hold();
      this.#present = new RevisionMarks(view.revision + 1 - view.state.history.oldestEventRevision);
      return;
    }
    this.#present = origin.#present;
    this.#step = origin.#step;
    this.#lastKey = origin.#lastKey;
    this.#revision = origin.#revision;
    this.#place = origin.#place;
  }

  /** @internal */
  get pinnedBytes(): number | undefined {
    return this.#view?.pinnedBytes;
  }

  /** The position within the leases cannot be copied. @internal */
  fork(): StateSnapshot | undefined {
    return this.#leases === undefined ? this.#view && new KvSnapshot(this.#view, this) : undefined;
  }

  next(bytesMax: number): readonly SnapshotRecord[] {
    const view = this.#view;
    invariant(view !== undefined, "a store snapshot was read after it was released");
    const batch = new RecordBatch(bytesMax);
    if (this.#step === "state") this.#addState(view, batch);
    if (this.#step === "records") this.#addRecords(view, batch);
    if (this.#step === "events") this.#addEvents(view, batch);
    if (this.#step === "leases") this.#addLeases(view, batch);
    if (this.#step === "end" && !batch.isFull) {
      batch.add(Uint8Array.of(KV_NAMESPACE.end), encodeStoreEnd(view.keys));
      this.#step = "done";
    }
    return batch.records;
  }

  release(): void {
    this.#releaseFiles?.();
    this.#view = undefined;
    this.#leases = undefined;
  }

  #addState({ revision, state: { history } }: KvView, batch: RecordBatch): void {
    const { oldestRevision, oldestEventRevision } = history;
    const state = encodeStoreState({ revision, oldestRevision, oldestEventRevision });
    batch.add(Uint8Array.of(KV_NAMESPACE.state), state);
    this.#revision = oldestEventRevision;
    this.#step = "records";
  }

  #addRecords(view: KvView, batch: RecordBatch): void {
    const { oldestEventRevision } = view.state.history;
    let isLast = true;
    view.walk((key, record) => {
      isLast = !batch.isFull;
      if (!isLast) return false;
      batch.addRecord(key, record);
      if (record.modRevision >= oldestEventRevision) this.#present.mark(record.modRevision);
      this.#lastKey = key;
      return true;
    }, this.#lastKey);
    if (isLast) this.#step = "events";
  }

  #addEvents({ revision, state }: KvView, batch: RecordBatch): void {
    let isLast = true;
    const add = (event: KvEvent): boolean => {
      isLast = !batch.isFull;
      if (!isLast) return false;
      if (event.revision !== this.#revision) this.#place = 0;
      this.#revision = event.revision;
      const { key, revision } = event;
      const kept =
        this.#present.mayHave(revision) && state.records.get(key)?.modRevision === revision;
      batch.addEvent(event, this.#place++, kept, state.history.oldestEventRevision);
      return true;
    };
    state.history.visit(this.#revision, revision + 1, add, this.#place);
    if (isLast) this.#step = "leases";
  }

  #addLeases({ state }: KvView, batch: RecordBatch): void {
    this.#leases ??= smallRecords(state);
    while (!batch.isFull) {
      const { done, value } = this.#leases.next();
      if (done === true) {
        this.#step = "end";
        return;
      }
      batch.add(value.key, value.value);
    }
  }
}

/** Yields the small sections that follow the keys: leases, sessions, users and roles. */
function* smallRecords({ leases, sessions, auth }: StoreState): Generator<SnapshotRecord, void> {
  yield* leaseSnapshotRecords(leases, sessions);
  yield* authSnapshotRecords(auth);
}

/** Collects records until they total about `bytesMax` bytes. */
class RecordBatch {
  readonly records: SnapshotRecord[] = [];
  readonly #bytesMax: number;
  readonly #slab = new Slab(slabBytes);
  readonly #writer = new Writer(noBytes);
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax && this.records.length > 0;
  }

  add(key: Uint8Array, value: Uint8Array): void {
    this.records.push({ key, value });
    this.#bytes += key.length + value.length + recordAllowance;
  }

  addRecord(key: string, record: KvRecord): void {
    const keyBytes = this.#slab.take(1 + key.length);
    keyBytes[0] = KV_NAMESPACE.record;
    for (let i = 0; i < key.length; i++) keyBytes[i + 1] = key.charCodeAt(i);
    const writer = this.#writer;
    writer.bytes = this.#slab.take(storedRecordSize(record));
    writer.position = 0;
    writeStoredRecord(writer, record);
    this.add(keyBytes, writer.finish());
  }

  /** Adds an event, omitting values stored elsewhere. `kept` means its value is still current. */
  addEvent(event: KvEvent, place: number, kept: boolean, oldestEventRevision: number): void {
    const { key, record, previous, revision } = event;
    const isSaid = previous !== undefined && previous.modRevision >= oldestEventRevision;
    const stored = {
      key,
      record: kept ? undefined : record,
      kept,
      previous: isSaid ? undefined : previous,
    };
    const keyBytes = this.#slab.take(eventKeyBytes);
    writeEventKey(keyBytes, revision, place);
    const writer = this.#writer;
    writer.bytes = this.#slab.take(storedEventSize(stored));
    writer.position = 0;
    writeStoredEvent(writer, stored);
    this.add(keyBytes, writer.finish());
  }
}

/** Large enough that a batch of small records needs only a few allocations. */
const slabBytes = 65_536;
const noBytes = new Uint8Array(0);
/** Fixed cost per record, for its framing and processing. */
const recordAllowance = 64;

/** A set of revisions with one bit each. It can return false positives but no false negatives. */
class RevisionMarks {
  readonly #bits: Uint8Array;

  /** Revisions within `span` of each other get separate bits. */
  constructor(span: number) {
    this.#bits = new Uint8Array(Math.ceil(Math.min(Math.max(1, span), bitsMax) / 8));
  }

  mark(revision: number): void {
    this.#bits[this.#byteOf(revision)]! |= 1 << (revision % 8);
  }

  mayHave(revision: number): boolean {
    return (this.#bits[this.#byteOf(revision)]! & (1 << (revision % 8))) !== 0;
  }

  #byteOf(revision: number): number {
    return Math.floor(revision / 8) % this.#bits.length;
  }
}
