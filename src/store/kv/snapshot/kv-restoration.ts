import type { LogIndex } from "../../../base/ids.ts";
import { assertNever, invariant } from "../../../base/invariant.ts";
import type { ChangedPages } from "../../../raft/ports/page-store.ts";
import type { SnapshotRecord, StateRestoration } from "../../../raft/ports/state-machine.ts";
import type { AuthState } from "../auth/auth-state.ts";
import { KvStore } from "../kv-store.ts";
import { LeaseRestoration } from "../leases/lease-restoration.ts";
import { Forest } from "../pages/forest.ts";
import type { Pager } from "../pages/pager.ts";
import { RecordParts } from "../records/record-parts.ts";
import { appendRecord } from "../records/tree-records.ts";
import { HistoryRestoration } from "./history-restoration.ts";
import type { StoredRecord } from "./store-codec.ts";
import { KvSnapshotReader } from "./store-reader.ts";

/** Builds a new store from a snapshot, copying each record, while the live store keeps serving. */
export class KvRestoration implements StateRestoration {
  readonly #install: (store: KvStore, lastApplied: LogIndex) => void;
  readonly #reader = new KvSnapshotReader();
  readonly #forest: Forest;
  readonly #leases: LeaseRestoration;
  readonly #parts = new RecordParts();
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
  constructor(pager: Pager, install: (store: KvStore, lastApplied: LogIndex) => void) {
    this.#forest = new Forest(pager);
    this.#leases = new LeaseRestoration(this.#forest);
    this.#install = install;
  }

  get changedPages(): ChangedPages {
    return this.#forest;
  }

  abandon(): void {
    if (!this.#isFinished) this.#forest.space.close();
  }

  /** @throws EngineError `VERSION_MISMATCH` for newer data, `DATA_CORRUPTION` for invalid data */
  add(record: SnapshotRecord): void {
    this.#checkUnfinished();
    const part = this.#reader.read(record);
    switch (part.kind) {
      case "state":
        this.#revision = part.revision;
        this.#oldestEventRevision = part.oldestEventRevision;
        this.#history = new HistoryRestoration(part, this.#forest);
        return;
      case "record":
        this.#addRecord(part.key, part.record);
        return;
      case "event":
        this.#history?.add(part.event);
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
      forest: this.#forest,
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

  #addRecord(key: string, record: StoredRecord): void {
    const { value } = record;
    const { space, trees } = this.#forest;
    appendRecord(
      trees.records,
      key,
      this.#parts.setNumbers(record).setValue(space, value, 0, value.length, false),
    );
    this.#bytes += key.length + value.length;
    this.#keyBytes += key.length;
    if (record.modRevision >= this.#oldestEventRevision) this.#writtenInHistory++;
    if (record.lease !== 0) this.#leases.bind(record.lease, key);
  }

  /** After `finish`, the trees belong to the live store. */
  #checkUnfinished(): void {
    invariant(!this.#isFinished, "a store restoration was used after it finished");
  }
}
