import {
  assertNever,
  invariant,
  type LogIndex,
  type SnapshotRecord,
  type StateRestoration,
} from "@d-engine/core";
import type { AuthState } from "../auth/auth-state.js";
import { KvStore } from "../kv-store.js";
import { LeaseRestoration } from "../leases/lease-restoration.js";
import { OrderedIndex } from "../records/ordered-index.js";
import type { KvRecord } from "../records/record.js";
import { HistoryRestoration } from "./history-restoration.js";
import type { StoredRecord } from "./store-codec.js";
import { KvSnapshotReader } from "./store-reader.js";

/** Builds a new store from a snapshot, copying each record, while the live store keeps serving. */
export class KvRestoration implements StateRestoration {
  readonly #install: (store: KvStore, lastApplied: LogIndex) => void;
  readonly #reader = new KvSnapshotReader();
  readonly #index = new OrderedIndex();
  readonly #leases = new LeaseRestoration();
  #history: HistoryRestoration | undefined;
  #auth: AuthState | undefined;
  #oldestEventRevision = 0;
  #revision = 0;
  #bytes = 0;
  #keyBytes = 0;
  /** Number of keys last written in a revision whose events are in the snapshot. */
  #writtenInHistory = 0;
  #isFinished = false;

  /** `install` replaces the live store with the finished one. */
  constructor(install: (store: KvStore, lastApplied: LogIndex) => void) {
    this.#install = install;
  }

  /** @throws EngineError `VERSION_MISMATCH` for newer data, `DATA_CORRUPTION` for invalid data */
  add(record: SnapshotRecord): void {
    this.#checkUnfinished();
    const part = this.#reader.read(record);
    switch (part.kind) {
      case "state":
        this.#revision = part.revision;
        this.#oldestEventRevision = part.oldestEventRevision;
        this.#history = new HistoryRestoration(part, this.#index);
        return;
      case "record":
        this.#addRecord(part.key, this.#copied(part.record));
        return;
      case "event":
        this.#history?.add(part.event, (stored) => this.#copied(stored));
        return;
      case "leases":
        this.#leases.add(part.part);
        return;
      case "auth":
        return;
      case "end":
        this.#auth = part.auth;
        return;
      default:
        assertNever(part);
    }
  }

  /** @throws EngineError `DATA_CORRUPTION` if records are missing; the old state is kept */
  finish(lastApplied: LogIndex): void {
    this.#checkUnfinished();
    this.#reader.checkComplete();
    const history = this.#history?.finish(this.#writtenInHistory);
    const { leases, sessions } = this.#leases.finish();
    this.#isFinished = true;
    const store = new KvStore({
      index: this.#index,
      revision: this.#revision,
      bytes: this.#bytes,
      keyBytes: this.#keyBytes,
      ...(history !== undefined && { history }),
      leases,
      sessions,
      ...(this.#auth !== undefined && { auth: this.#auth }),
    });
    this.#install(store, lastApplied);
  }

  #addRecord(key: string, record: KvRecord): void {
    this.#index.insert(key, record);
    this.#bytes += key.length + record.to - record.from;
    this.#keyBytes += key.length;
    if (record.modRevision >= this.#oldestEventRevision) this.#writtenInHistory++;
    if (record.lease !== 0) this.#leases.bind(record.lease, key);
  }

  #copied({ value, createRevision, modRevision, version, lease }: StoredRecord): KvRecord {
    const values = this.#history?.history.values;
    invariant(values !== undefined, "a value was read before the snapshot's state record");
    values.copy(value, 0, value.length, modRevision);
    const { memory, from, to } = values;
    return { memory, from, to, createRevision, modRevision, version, lease };
  }

  /** After `finish`, the index belongs to the live store. */
  #checkUnfinished(): void {
    invariant(!this.#isFinished, "a store restoration was used after it finished");
  }
}
