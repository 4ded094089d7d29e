import type { LogIndex } from "../../../base/ids.ts";
import type { ChangedPages, PageSource } from "../../../raft/ports/page-store.ts";
import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import type { AuthState } from "../auth/auth-state.ts";
import { History } from "../history/history.ts";
import { KvStore } from "../kv-store.ts";
import { KvView } from "../kv-view.ts";
import type { LeasePart } from "../leases/lease-snapshot-reader.ts";
import { LeaseTable } from "../leases/lease-table.ts";
import { putLease } from "../leases/lease-trees.ts";
import { Forest } from "../pages/forest.ts";
import { Pager } from "../pages/pager.ts";
import { RecordParts } from "../records/record-parts.ts";
import { appendRecord } from "../records/tree-records.ts";
import { type StoredRecord, withoutHistory } from "./store-codec.ts";
import { KvSnapshotReader } from "./store-reader.ts";

/** A quarter of a node's cache, because the same process may also run a node. */
const cacheBytes = 8 * 2 ** 20;

/**
 * Loads what an export needs from a snapshot: keys, leases and users. It omits the history, the
 * sessions, and the leases' deadlines and key lists. A snapshot has keys and leases in tree order,
 * so their pages are written once, whereas those indexes would be rewritten at every flush.
 *
 * The result is only a view, because a store without these indexes could not apply commands.
 */
export class ExportRestoration {
  readonly #reader = new KvSnapshotReader();
  readonly #parts = new RecordParts();
  readonly #forest: Forest;
  readonly #leases: LeaseTable;
  readonly #prefix: string;
  #auth: AuthState | undefined;
  #revision = 0;

  /** `scratch` gets the flushes of `changedPages`. Keys without `prefix` are left out. */
  constructor(scratch: PageSource, prefix = "") {
    this.#prefix = prefix;
    const pager = new Pager({ cacheBytes });
    pager.attach(scratch);
    this.#forest = new Forest(pager);
    this.#leases = new LeaseTable(this.#forest);
  }

  get changedPages(): ChangedPages {
    return this.#forest;
  }

  get leaseCount(): number {
    return this.#leases.size;
  }

  /** @throws EngineError `VERSION_MISMATCH` for newer data, `DATA_CORRUPTION` for invalid data */
  add(record: SnapshotRecord): void {
    const part = this.#reader.read(record);
    if (part.kind === "state") this.#revision = part.revision;
    else if (part.kind === "record") this.#addRecord(part.key, part.record);
    else if (part.kind === "leases") this.#addLeasePart(part.part);
    else if (part.kind === "end") this.#auth = part.auth;
  }

  /** @throws EngineError `DATA_CORRUPTION` if records are missing */
  finish(lastApplied: LogIndex): KvView {
    this.#reader.checkComplete();
    const store = new KvStore({
      forest: this.#forest,
      revision: this.#revision,
      history: new History(this.#forest, withoutHistory(this.#revision)),
      leases: this.#leases,
      ...(this.#auth !== undefined && { auth: this.#auth }),
    });
    return new KvView(store.snapshot(), lastApplied);
  }

  #addRecord(key: string, record: StoredRecord): void {
    if (!key.startsWith(this.#prefix)) return;
    const { value } = record;
    const { space, trees } = this.#forest;
    appendRecord(
      trees.records,
      key,
      this.#parts.setNumbers(record).setValue(space, value, 0, value.length, false),
    );
  }

  #addLeasePart(part: LeasePart): void {
    if (part.kind === "leaseState" && part.ended === undefined) {
      this.#leases.restoreClock(part.clock);
    } else if (part.kind === "lease") {
      const { lease } = part;
      putLease(this.#forest.trees.leases, lease);
      if (lease.alias !== undefined) this.#leases.aliases.add(lease.alias, lease.id);
    }
  }
}
