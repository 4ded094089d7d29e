import type { LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type {
  SnapshotRecord,
  StateRestoration,
  StateSnapshot,
} from "../../../raft/ports/state-machine.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import { AUTH_NAMESPACE, authSnapshotRecords } from "../auth/auth-snapshot.ts";
import { AuthSnapshotReader } from "../auth/auth-snapshot-reader.ts";
import { History } from "../history/history.ts";
import { KvStore } from "../kv-store.ts";
import { LeaseRestoration } from "../leases/lease-restoration.ts";
import { leaseSnapshotRecords } from "../leases/lease-snapshot.ts";
import { LeaseSnapshotReader } from "../leases/lease-snapshot-reader.ts";
import { Forest } from "../pages/forest.ts";
import type { Pager } from "../pages/pager.ts";
import { KV_NAMESPACE } from "./namespaces.ts";
import { corrupt } from "./store-reader.ts";

/**
 * The first record of a root. It holds the trees (`Forest.encode`), and then the store's counters
 * as varints. A snapshot never has this namespace, so no reader mistakes a root for one.
 */
const treesNamespace = KV_NAMESPACE.event + 1;

/**
 * The part of a checkpoint that is not in trees: where the trees are, the counters, and what always
 * stays in memory. Sessions with their leases, ended aliases and users are encoded as in a snapshot.
 * Create it when the flush begins, and read it once that is committed, before the next flush.
 */
export class CheckpointRoot implements StateSnapshot {
  readonly lastApplied: LogIndex;
  #records: Iterator<SnapshotRecord>;

  constructor(store: KvStore, lastApplied: LogIndex) {
    this.lastApplied = lastApplied;
    const { forest, revision, bytes, keyBytes, history, auth } = store;
    const counters = [revision, bytes, keyBytes, ...history.counters];
    const sessions = store.sessions.view();
    // A pin would keep every file that this checkpoint gives up for five more seconds.
    const view = forest.space.withoutPin(() => store.leases.view());
    const leases = function* () {
      for (const { id } of sessions.sessions()) yield view.get!(id)!;
    };
    this.#records = (function* () {
      yield { key: Uint8Array.of(treesNamespace), value: withCounters(forest.encode(), counters) };
      yield* leaseSnapshotRecords({ ...view, leases }, sessions);
      yield* authSnapshotRecords(auth);
    })();
  }

  next(bytesMax: number): readonly SnapshotRecord[] {
    const records: SnapshotRecord[] = [];
    for (let bytes = 0; bytes < bytesMax || records.length === 0;) {
      const { done, value } = this.#records.next();
      if (done === true) break;
      records.push(value);
      bytes += value.key.length + value.value.length + recordAllowance;
    }
    return records;
  }

  release(): void {
    this.#records = [][Symbol.iterator]();
  }
}

const recordAllowance = 64;

function withCounters(trees: Uint8Array, counters: readonly number[]): Uint8Array {
  const writer = new Writer(new Uint8Array(trees.length + 8 * counters.length));
  writer.raw(trees);
  for (const counter of counters) writer.varint(counter);
  return writer.finish();
}

/** Rebuilds a store from the records of a `CheckpointRoot`. It reads only a few pages. */
export class CheckpointRestoration implements StateRestoration {
  readonly #install: (store: KvStore, lastApplied: LogIndex) => void;
  readonly #forest: Forest;
  readonly #leaseReader = new LeaseSnapshotReader();
  readonly #auth = new AuthSnapshotReader();
  #head: Head | undefined;

  constructor(pager: Pager, install: (store: KvStore, lastApplied: LogIndex) => void) {
    this.#forest = new Forest(pager);
    this.#install = install;
  }

  add(record: SnapshotRecord): void {
    try {
      if (this.#head === undefined) this.#head = this.#readHead(record);
      else if (authNamespaces.has(record.key[0]!)) this.#auth.read(record);
      else this.#addLeasePart(this.#head.leases, record);
    } catch (cause) {
      if (!(cause instanceof CodecError)) throw cause;
      corrupt(`cannot be read: ${cause.message}`, cause);
    }
  }

  finish(lastApplied: LogIndex): void {
    const head = this.#head ?? corrupt("has no trees");
    this.#leaseReader.checkComplete();
    const contents = { ...head, ...head.leases.finish(), auth: this.#auth.finish() };
    this.#install(new KvStore({ ...contents, forest: this.#forest }), lastApplied);
  }

  #readHead({ key, value }: SnapshotRecord): Head {
    if (key[0] !== treesNamespace) corrupt("does not begin with its trees");
    const forest = this.#forest;
    const reader = new Reader(value);
    forest.decode(reader);
    const next = (): number => reader.uint64("counter");
    const [revision, bytes, keyBytes] = [next(), next(), next()];
    const history = History.restored(forest, next);
    if (reader.hasMore()) corrupt("has too many counters");
    return { revision, bytes, keyBytes, history, leases: new LeaseRestoration(forest) };
  }

  #addLeasePart(leases: LeaseRestoration, record: SnapshotRecord): void {
    const part = this.#leaseReader.read(record);
    // The trees have all leases. A root repeats those of sessions, so that the reader can check them.
    if (part.kind !== "lease") leases.add(part);
    else invariant(part.lease.session, "a checkpoint's root has a lease without a session");
  }
}

interface Head {
  readonly revision: number;
  readonly bytes: number;
  readonly keyBytes: number;
  readonly history: History;
  readonly leases: LeaseRestoration;
}

const authNamespaces: ReadonlySet<number> = new Set(Object.values(AUTH_NAMESPACE));
