import type { LogId, LogIndex } from "../../base/ids.ts";
import type { Entry } from "../../raft/entry.ts";
import type { LogStore, LogStoreListener, LogWrite } from "../../raft/ports/log-store.ts";
import type { OpenedStorage } from "../../raft/ports/storage-engine.ts";
import type { NodeMirror } from "../checkers/node-mirror.ts";
import type { Witness } from "../checkers/witness.ts";
import type { CoverageName } from "./coverage.ts";
import { ObservedPages, type PagesWatch } from "./observed-pages.ts";
import { ObservedSnapshots } from "./observed-snapshots.ts";

/** The observers of a node's storage. */
export interface StorageWatch {
  readonly mirror: NodeMirror;
  readonly witness: Witness;
  /** Called for each rare branch taken. */
  readonly seen: (branch: CoverageName) => void;
}

/** Also observes the node's page files. */
export interface PagedStorageWatch extends StorageWatch, Pick<PagesWatch, "files" | "isAside"> {
  /** Called when a checkpoint has become durable. */
  readonly checkpointed: () => void;
}

export interface ObservedStorage extends OpenedStorage {
  readonly pages: ObservedPages | undefined;
}

/**
 * Wraps storage so that the checkers see all log traffic. First reads the whole log, to compare it
 * with what was durable before the restart.
 */
export async function observeStorage(
  storage: OpenedStorage,
  watch: PagedStorageWatch,
): Promise<ObservedStorage> {
  const { mirror, witness, seen } = watch;
  const pages = observePages(storage, watch);
  const saved = () => newerOf(storage.snapshots?.newest?.lastIncluded, pages?.durable);
  const { recovered } = storage.log;
  const { hardState, base } = recovered;
  const entries = await readAll(storage.log);
  const snapshot = saved();
  if (snapshot !== undefined) witness.snapshot(mirror, snapshot);
  if (snapshot !== undefined && !mirror.durable.holds(snapshot.index, snapshot.term)) {
    seen("log reset at start");
  }
  const mismatch = mirror.reopen({ hardState, base, entries, snapshot });
  if (mismatch !== undefined) witness.report("I7", `node ${mirror.nodeId}: ${mismatch}`);
  witness.recovered(mirror, hardState);
  const log = new ObservedLog(storage.log, saved, watch);
  const { identity, starts } = storage;
  const snapshots =
    storage.snapshots &&
    new ObservedSnapshots(storage.snapshots, {
      durable: ({ lastIncluded }) => {
        mirror.saved(lastIncluded);
        witness.snapshot(mirror, lastIncluded);
      },
      resumed: () => seen("snapshot resumed"),
      removing: (index) => {
        if (index <= (pages?.durable?.index ?? 0)) return;
        const message = `removes the snapshots up to ${index}, which no checkpoint covers`;
        witness.report("I9", `node ${mirror.nodeId}: ${message}`);
      },
    });
  return { identity, log, snapshots, pages, starts, close: () => storage.close() };
}

function observePages(
  { pages }: OpenedStorage,
  { mirror, witness, seen, checkpointed, files, isAside }: PagedStorageWatch,
): ObservedPages | undefined {
  if (pages === undefined) return undefined;
  return new ObservedPages(pages, {
    files,
    isAside,
    durable: (lastIncluded) => {
      mirror.saved(lastIncluded);
      witness.snapshot(mirror, lastIncluded);
      checkpointed();
    },
    converted: () => seen("directory converted"),
    // A view may lose its files after five idle seconds, but no simulated reader pauses that long.
    missed: (path) =>
      witness.report("P3", `node ${mirror.nodeId}: reads ${path}, which is deleted`),
  });
}

function newerOf(a: LogId | undefined, b: LogId | undefined): LogId | undefined {
  return (a?.index ?? 0) > (b?.index ?? 0) ? a : b;
}

async function readAll(log: LogStore): Promise<readonly Entry[]> {
  const { base, last } = log.recovered;
  const entries: Entry[] = [];
  while (base.index + entries.length < last.index) {
    const from = (base.index + entries.length + 1) as LogIndex;
    entries.push(...(await log.read(from, (last.index + 1) as LogIndex, 1 << 20)));
  }
  return entries;
}

class ObservedLog implements LogStore {
  readonly #log: LogStore;
  /** Returns the last entry of the newest durable snapshot or checkpoint. */
  readonly #saved: () => LogId | undefined;
  readonly #mirror: NodeMirror;
  readonly #witness: Witness;
  readonly #seen: (branch: CoverageName) => void;
  #started = false;

  constructor(
    log: LogStore,
    saved: () => LogId | undefined,
    { mirror, witness, seen }: StorageWatch,
  ) {
    this.#log = log;
    this.#saved = saved;
    this.#seen = seen;
    this.#mirror = mirror;
    this.#witness = witness;
  }

  get recovered() {
    return this.#log.recovered;
  }

  get bytes(): number {
    return this.#log.bytes;
  }

  get preallocatedBytes(): number | undefined {
    return this.#log.preallocatedBytes;
  }

  bytesAfter(index: LogIndex): number {
    return this.#log.bytesAfter?.(index) ?? 0;
  }

  hasRoomFor(bytes: number): boolean {
    return this.#log.hasRoomFor?.(bytes) ?? true;
  }

  start(listener: LogStoreListener): void {
    this.#started = true;
    this.#log.start({
      persisted: (batch) => {
        this.#mirror.persisted(batch);
        listener.persisted(batch);
      },
      failed: (error) => listener.failed(error),
      room: (available) => listener.room?.(available),
    });
  }

  write(write: LogWrite): void {
    if (write.reset !== undefined) this.#seen("log reset");
    for (const { payload } of write.entries) {
      if (payload.kind !== "config") continue;
      const { change } = payload;
      // Simulated operators omit the status, so only automatic promotions set it.
      const isAutomatic = change.kind === "batchPromote" && change.status === "active";
      if (isAutomatic) this.#seen("learner promoted automatically");
    }
    this.#witness.writing(this.#mirror, write);
    this.#mirror.write(write);
    this.#log.write(write);
  }

  read(from: LogIndex, to: LogIndex, bytesMax: number): Promise<readonly Entry[]> {
    if (this.#started) this.#seen("entries read back from disk");
    return this.#log.read(from, to, bytesMax);
  }

  committed(index: LogIndex): void {
    this.#log.committed?.(index);
  }

  purgePoint(upTo: LogIndex, tailBytes: number): ReturnType<LogStore["purgePoint"]> {
    return this.#log.purgePoint(upTo, tailBytes);
  }

  purge(upTo: Parameters<LogStore["purge"]>[0], spareBytes?: number): Promise<void> {
    this.#mirror.purged(upTo);
    const covered = this.#saved()?.index ?? 0;
    if (upTo.index > covered) {
      const { nodeId } = this.#mirror;
      const message = `node ${nodeId}: purges to ${upTo.index}, but its saved state ends at ${covered}`;
      this.#witness.report("I9", message);
    }
    this.#mirror.isPurging = true;
    return this.#log.purge(upTo, spareBytes).finally(() => {
      this.#mirror.isPurging = false;
    });
  }

  close(): Promise<void> {
    return this.#log.close();
  }
}
