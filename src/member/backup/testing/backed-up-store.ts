import { setImmediate as nextTurn } from "node:timers/promises";
import { LOG_ORIGIN, type LogIndex, nodeId, type Term } from "../../../base/ids.ts";
import { sealedBackup } from "../../../client/remote/admin/backup.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { StoreOrigin } from "../../../raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { KvBackupTransform } from "../../../store/kv/snapshot/restore-backup.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { readCatalog } from "../catalog/stored-line.ts";
import { BackupKey } from "../format/backup-key.ts";
import { loadStore } from "../format/load-backup.ts";
import { snapshotPieces } from "../format/snapshot-pieces.ts";
import { type CheckedLatest, checkLatest } from "../restore/check-latest.ts";
import { type LatestOptions, loadLatest } from "../restore/load-latest.ts";
import { restoreBackup } from "../restore/restore-backup.ts";
import { restoredRevision } from "../restore/restored-revision.ts";
import { BACKUP_DEFAULTS, type ResolvedBackupSettings } from "../targets/backup-settings.ts";
import type { BackedUpNode } from "../upload/backed-up-node.ts";
import { BackupScheduler } from "../upload/backup-scheduler.ts";
import { hasWrites } from "../upload/has-writes.ts";
import type { Standing } from "../upload/standing.ts";
import type { AppliedState } from "../upload/write-times.ts";
import { MemoryTarget } from "./memory-target.ts";

const configuration: MembershipConfiguration = {
  logId: LOG_ORIGIN,
  members: [{ id: nodeId(1), address: "a:1", status: "active" }],
  outgoingVoters: undefined,
};
const term = 1 as Term;
let stores = 0;

type Settings = Partial<ResolvedBackupSettings>;

/** A real state machine with a log in memory. It outlives the schedulers that back it up. */
export class BackedUpStore {
  readonly target: MemoryTarget;
  readonly clusterId: string;
  readonly lines: string[] = [];
  readonly machine: KvStateMachine;
  leads = true;
  isAlone = true;
  author = "aaaaaaaa";
  place = (++stores).toString(16).padStart(8, "0");
  isDamaged = false;
  /** Called before a full backup reads the store. */
  onSnapshot: (() => Promise<void>) | undefined;
  /** The index of a log entry that cannot be read. */
  damagedEntry = -1;
  /** How far this machine's wall clock is ahead of the target's. */
  skewMs = 0;
  scheduler: BackupScheduler;
  readonly #origin: StoreOrigin | undefined;
  readonly #log: Map<number, Entry>;
  #settings: Settings;
  #term!: { opening: AppliedState };

  constructor(
    settings: Settings = {},
    { target = new MemoryTarget(), machine = new KvStateMachine(), ...identity }: Surroundings = {},
  ) {
    this.target = target;
    this.machine = machine;
    this.clusterId = identity.clusterId ?? `c${this.place}`;
    this.#log = new Map(identity.log);
    this.#origin = identity.origin;
    const fixed = { hasFixedCount: true, hasFixedDays: true };
    this.#settings = { backupsKept: 2, backupDaysKept: 0, ...fixed, ...settings };
    this.scheduler = this.start();
  }

  /** Replaces the scheduler, as a restart or takeover does. */
  start(settings: Settings = {}, isHeld = false): BackupScheduler {
    const log = (line: string) => void this.lines.push(line);
    void this.scheduler?.finish();
    this.#settings = { ...this.#settings, ...settings };
    this.scheduler = new BackupScheduler({
      node: this.#node(),
      settings: { ...BACKUP_DEFAULTS, ...this.#settings },
      openTarget: (signal) => this.target.open(signal),
      clock: { ...nodeClock, ...this.target.clock, wallMs: () => this.#wallMs() },
      logger: { info: log, warn: log, error: log },
      warnAtStop: log,
      isHeld,
    });
    this.#append({ kind: "noop" });
    return this.scheduler;
  }

  /** Restarts as with `restoreIfEmpty`, and compares the store with the backups. Uploads nothing. */
  async standing(settings: Settings = {}): Promise<Standing["kind"]> {
    const catalog = await readCatalog(this.target.open());
    return (await this.start(settings, true).standing(catalog, new AbortController().signal)).kind;
  }

  /** Wins an election, with the same scheduler. */
  leadAgain(): void {
    this.leads = true;
    this.#term.opening = { index: this.machine.lastApplied + 1, ...this.#progress() };
    this.#append({ kind: "noop" });
  }

  /** Applies a command with a timestamp, as the leader would. */
  apply(command: Parameters<typeof encodeKvWrite>[1]): void {
    const slab = new Slab();
    const stamped = appendStamp(slab, encodeKvWrite(slab, command), this.target.nowMs);
    this.#append({ kind: "command", command: stamped });
  }

  put(key = "key", value: string | Buffer = `${this.machine.revision}`, lease = 0): void {
    this.apply({ kind: "put", key: Buffer.from(key), value: Buffer.from(value), ttlMs: 0, lease });
  }

  addRole(role: string): void {
    const none = new Uint8Array(0);
    const unused = { user: "", right: "read", secret: none, token: "", key: none } as const;
    this.apply({ kind: "auth", change: "addRole", role, rangeEnd: undefined, ...unused });
  }

  /** Forgets the log up to the entry `index`. */
  purge(index: number = this.machine.lastApplied): void {
    for (const held of this.#log.keys()) if (held <= index) this.#log.delete(held);
  }

  /** Lets time pass, writes, ticks, and returns the calls that the target got. */
  async after(ms: number, writes = 0): Promise<string> {
    this.target.nowMs += ms;
    for (let count = 0; count < writes; count++) this.put();
    this.scheduler.tick();
    await nextTurn();
    return this.target.calls.splice(0).join(" ");
  }

  async backUp(isFull = false): Promise<number> {
    const revision = await this.scheduler.backUp(isFull, new AbortController().signal);
    this.target.calls.length = 0;
    return revision;
  }

  async stop(): Promise<void> {
    await this.scheduler.close(60_000);
    await this.scheduler.finish();
  }

  /** Copies the data directory. Like every store, the copy does nothing until it is used. */
  async copied(): Promise<BackedUpStore> {
    const { machine } = await loadStore(this.#frozen());
    const { target, clusterId } = this;
    return new BackedUpStore(this.#settings, {
      target,
      machine,
      clusterId,
      origin: this.#origin,
      log: this.#log,
    });
  }

  /** Does what `snapshot inspect` does. */
  check(options: Partial<LatestOptions> = {}): Promise<CheckedLatest> {
    return checkLatest(this.#latest(options));
  }

  /** Loads what a restore from the target would, without converting it for a new cluster. */
  async load(options: Partial<LatestOptions> = {}) {
    const loaded = await loadLatest(this.#latest(options));
    const { machine } = await loadStore(loaded.state.snapshot(configuration));
    return { ...loaded, machine, revision: machine.revision };
  }

  /** Restores from the target into a new store with the same settings. */
  async restored(options: Partial<LatestOptions> = {}): Promise<BackedUpStore> {
    const { state, origin } = await this.load(options);
    const raise = (revision: number) =>
      restoredRevision(revision, origin, (options.clock ?? this.target.clock).wallMs());
    const stateMachine = new KvBackupTransform({ raise });
    const converted = restoreBackup(state.snapshot(configuration), {
      ...configuration,
      stateMachine,
    });
    const { machine } = await loadStore(converted);
    return new BackedUpStore(this.#settings, {
      target: this.target,
      machine,
      origin: { ...origin, firstRevision: machine.revision },
    });
  }

  #latest(options: Partial<LatestOptions>): LatestOptions {
    const { target } = this;
    const warn = (line: string) => void this.lines.push(line);
    const key = new BackupKey(this.#settings.backupKey);
    return { target: target.open(), key, warn, clock: target.clock, ...options };
  }

  #append(payload: Entry["payload"]): void {
    const { machine } = this;
    const index = (machine.lastApplied + 1) as LogIndex;
    this.#log.set(index, { index, term, payload });
    if (payload.kind === "command") machine.apply(index, payload.command);
    else machine.skip(index);
    this.scheduler.applied({ index, ...this.#progress() });
  }

  #wallMs(): number {
    return this.target.clock.wallMs() + this.skewMs;
  }

  #frozen(): AsyncIterable<Uint8Array> {
    const lastIncluded = { index: this.machine.lastApplied, term };
    const meta = { createdAtMs: this.#wallMs(), authorId: nodeId(1), lastIncluded };
    const frozen = this.machine.snapshot();
    return snapshotPieces({ meta, configuration, stateMachine: { snapshot: () => frozen } });
  }

  #progress() {
    return { revision: this.machine.revision, authRevision: this.machine.auth.revision };
  }

  #node(): BackedUpNode {
    const { clusterId, author, machine } = this;
    const current = { opening: { index: machine.lastApplied + 1, ...this.#progress() } };
    this.#term = current;
    return {
      ...{ clusterId, author, origin: this.#origin },
      authors: () => [author, "bbbbbbbb"],
      place: async () => this.place,
      opening: () => current.opening,
      hasWrites: (after, upTo) => hasWrites(machine, after, upTo),
      isDamaged: () => this.isDamaged,
      bytes: () => machine.bytes,
      recoveredIndex: machine.lastApplied,
      location: { machine: "host", directory: `/data/${this.place}` },
      leads: () => this.leads,
      isAlone: () => this.isAlone,
      catchUp: async () => this.#progress(),
      withSnapshot: async (_, use) => {
        if (this.onSnapshot) await this.onSnapshot();
        const { lastApplied: index, revision } = machine;
        const [pieces, createdAtMs] = [sealedBackup(this.#frozen(), undefined), this.#wallMs()];
        return use({ pieces, index, revision, createdAtMs });
      },
      lastApplied: () => machine.lastApplied,
      readLog: async (from, to) => {
        const indexes = Array.from({ length: Math.min(to - from, 7) }, (_, at) => from + at);
        if (indexes.includes(this.damagedEntry)) return undefined;
        return this.#log.has(from) ? indexes.map((index) => this.#log.get(index)!) : undefined;
      },
      logBytesAfter: () => 0,
    };
  }
}

/** Writes a key a second from now, and backs it up. */
export async function wrote(store: BackedUpStore): Promise<BackedUpStore> {
  store.target.nowMs += 1_000;
  store.put();
  await store.backUp();
  return store;
}

interface Surroundings {
  readonly target?: MemoryTarget;
  readonly machine?: KvStateMachine;
  readonly clusterId?: string;
  readonly origin?: StoreOrigin | undefined;
  readonly log?: ReadonlyMap<number, Entry>;
}
