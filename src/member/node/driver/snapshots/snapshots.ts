import { EngineError, isEngineError } from "../../../../base/errors.ts";
import type { LogIndex, NodeId, RequestId } from "../../../../base/ids.ts";
import { assertNever } from "../../../../base/invariant.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { Random } from "../../../../base/ports/random.ts";
import { TokenBucket } from "../../../../base/timing/token-bucket.ts";
import type { InputEvent, Reply, SnapshotWork } from "../../../../raft/effects.ts";
import type { Entry } from "../../../../raft/entry.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { PageStore } from "../../../../raft/ports/page-store.ts";
import type { SnapshotFile, SnapshotStore } from "../../../../raft/ports/snapshot-store.ts";
import type { StateMachine } from "../../../../raft/ports/state-machine.ts";
import type { RecoveryProgress } from "../../../../raft/ports/storage-engine.ts";
import type { Transport } from "../../../../raft/ports/transport.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { Checkpoints } from "../checkpoints/checkpoints.ts";
import { Spiller } from "../checkpoints/flush-pages.ts";
import type { LogTap } from "../log-tap.ts";
import type { AppliedConfiguration } from "../membership/applied-configuration.ts";
import type { Counters, DriverMetrics } from "../metrics/metrics.ts";
import type { DriverObserver } from "../observer.ts";
import type { ResolvedDriverOptions } from "../options.ts";
import { FrozenSnapshot } from "./frozen-snapshot.ts";
import type { BuiltSnapshot } from "./incoming-snapshot.ts";
import { LogBudget } from "./log-budget.ts";
import { type LogKeptFor, LogPurger } from "./log-purger.ts";
import type { Applied } from "./replay-cost.ts";
import { closing, SnapshotMaker, type SnapshotSource } from "./snapshot-maker.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { SpaceReleaser } from "./space-releaser.ts";
import { TransferSpace } from "./transfer-space.ts";
import { VirtualSnapshot } from "./virtual-snapshot.ts";

export interface SnapshotsSetup {
  readonly self: NodeId;
  readonly node: RaftNode;
  readonly log: LogStore;
  readonly snapshots: SnapshotStore | undefined;
  readonly pages?: PageStore | undefined;
  readonly stateMachine: StateMachine<unknown>;
  readonly configuration: AppliedConfiguration;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly random: Random;
  readonly electionTimeoutMs: number;
  readonly options: ResolvedDriverOptions;
  readonly logger: Logger;
  readonly counters: Counters;
  readonly observer?: DriverObserver | undefined;
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  readonly logTap?: LogTap | undefined;
  /** The amount of log that recovery applied after the newest snapshot. */
  readonly replayed: Applied;
  /** If true, snapshots are taken only on request, and the log is not purged. */
  readonly skipsMaintenance?: boolean | undefined;
  readonly post: (event: InputEvent) => void;
  readonly issueRequestId: () => RequestId;
  /** Discards the entries queued for applying. */
  readonly dropApplies: () => void;
  readonly resumeApply: () => void;
  readonly isWithinEntry: () => boolean;
  /** Called after a snapshot that includes all entries through `upTo` has replaced the state. */
  readonly installed: (upTo: LogIndex) => void;
  readonly failed: (error: Error) => void;
}

/** The components that exist only if the node supports snapshots. */
interface Parts {
  readonly store: SnapshotStore;
  readonly budget: LogBudget;
  readonly maker: SnapshotMaker;
  readonly virtual: VirtualSnapshot | undefined;
  readonly freeze: () => FrozenSnapshot;
  readonly purger: LogPurger;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
  readonly releaser: SpaceReleaser;
  readonly checkpoints: Checkpoints | undefined;
}

/**
 * Coordinates checkpoints, taking, sending and receiving snapshots, and purging the log that they cover. If the
 * storage or state machine does not support snapshots, the log is never purged or limited.
 */
export class Snapshots {
  readonly space: TransferSpace;
  readonly #setup: SnapshotsSetup;
  readonly #parts: Parts | undefined;
  #nextCheckMs = 0;
  #refusalLogged = false;
  /** The last index of the newest snapshot that `save` has made. */
  #savedIndex = 0;
  /** The number of `save` calls that wait for their checkpoint. */
  #saving = 0;

  constructor(setup: SnapshotsSetup) {
    this.#setup = setup;
    const { snapshots: store, stateMachine } = setup;
    const state = setup.pages && stateMachine.paged;
    const pages = state && setup.pages;
    this.space = new TransferSpace({ ...setup, pages, state });
    if (store === undefined || !isSource(stateMachine)) return;
    const { options, clock, electionTimeoutMs: answerTimeoutMs } = setup;
    const perSecond = options.snapshotBytesPerSecond || Number.POSITIVE_INFINITY;
    // Allow a quarter of a second's worth of bytes, which keeps bursts small.
    const bucket = new TokenBucket(
      { perSecond, capacity: perSecond / 4, initial: 0 },
      clock.nowMs(),
    );
    const budget = new LogBudget({ ...setup, snapshots: store, pages }, setup.replayed);
    const shared = { ...setup, snapshots: store, budget, authorId: setup.self };
    const checkpoints =
      pages && new Checkpoints({ ...shared, pages, state, onDurable: () => this.#checkpointed() });
    state?.onFailure(setup.failed);
    const making = { ...shared, stateMachine, space: this.space, onMade: () => this.#made() };
    const maker = new SnapshotMaker(making);
    const { newHash } = store;
    const virtual = pages && newHash && new VirtualSnapshot({ ...making, newHash });
    const freeze = () => new FrozenSnapshot(making);
    const sender = new SnapshotSender({
      ...shared,
      bucket,
      answerTimeoutMs,
      snapshotToSend: () => this.#snapshotToSend(),
      snapshots: {
        open: (at) => (at === virtual?.label?.lastIncluded ? virtual.open() : store.open(at)),
      },
    });
    const purger = new LogPurger({
      ...shared,
      savedIndex: () => (this.#paged?.index ?? store.newest?.lastIncluded.index ?? 0) as LogIndex,
      hold: () => this.#hold(),
      makeSnapshot: () =>
        this.#paged === undefined ? maker.begin() : this.#paged.checkpointer.request(),
    });
    const receiver = new SnapshotReceiver({
      ...shared,
      state,
      restore: () => stateMachine.restore(),
      spiller: pages && new Spiller(pages, state, true),
      install: (built) => this.#install(built),
    });
    const releaser = new SpaceReleaser({ ...shared, maker, purger, checkpoints });
    const transfers = { virtual, freeze, sender, receiver };
    this.#parts = { store, budget, maker, purger, ...transfers, releaser, checkpoints };
  }

  /** Whether applying must wait for a checkpoint. */
  get holdsApply(): boolean {
    return this.#parts?.checkpoints?.checkpointer.holdsApply === true;
  }

  /** About the size of the state that a start would load. */
  get savedBytes(): number {
    const { paged } = this.#setup.stateMachine;
    return Math.max(this.newest?.bytes ?? 0, (this.#paged && paged?.counts.liveBytes) ?? 0);
  }

  /** The reason for rejecting writes while the log or the changed pages are at their limit. */
  get logFull(): string | undefined {
    return this.#parts?.purger.full ?? this.#parts?.checkpoints?.checkpointer.refusal;
  }

  /** The label of the newest complete snapshot. */
  get newest(): SnapshotLabel | undefined {
    return this.#parts?.store.newest;
  }

  /** Whether a snapshot is being received. */
  get receiving(): boolean {
    return this.#parts?.receiver.receiving ?? false;
  }

  metrics(): Pick<DriverMetrics, SnapshotGauge> {
    const { pages, stateMachine } = this.#setup;
    const state = pages && stateMachine.paged;
    const counts = state?.counts;
    return {
      snapshotsSending: this.#parts?.sender.sending ?? 0,
      snapshotsReceiving: this.receiving ? 1 : 0,
      snapshotIndex: Math.max(this.newest?.lastIncluded.index ?? 0, this.#paged?.index ?? 0),
      pageFileBytes: pages?.bytes ?? 0,
      pageLiveBytes: counts?.liveBytes ?? 0,
      pageCacheBytes: counts?.cachedBytes ?? 0,
      pageChangedBytes: state?.changedBytes ?? 0,
      pageReads: counts?.reads ?? 0,
    };
  }

  /** See `SnapshotMaker.save`. A checkpoint follows, so that the log is purged as far. */
  async save(): Promise<SnapshotLabel> {
    if (this.#parts === undefined) throw unsupported();
    this.#paged?.snapshotUsed();
    const label = await this.#parts.maker.save();
    this.#parts.virtual?.drop();
    this.#savedIndex = Math.max(this.#savedIndex, label.lastIncluded.index);
    const paged = this.#paged;
    if (paged === undefined || paged.index >= label.lastIncluded.index) return label;
    this.#saving++;
    await paged.checkpointer.save().finally(() => this.#saving--);
    return label;
  }

  /** See `SpaceReleaser.release`. */
  releaseSpace(): Promise<LogKeptFor | undefined> {
    this.#parts?.virtual?.drop();
    return this.#parts?.releaser.release() ?? Promise.reject(unsupported());
  }

  /** Saves the state and purges the log, so that a start need not read a damaged segment. */
  async replaceLog(): Promise<void> {
    if (this.#parts === undefined) throw unsupported();
    const { releaser, maker } = this.#parts;
    await releaser.replaceLog(() => (this.#paged?.checkpointer ?? maker).save());
  }

  /** Freezes everything applied so far. The caller must release the result. */
  freeze(): FrozenSnapshot {
    if (this.#parts === undefined) throw unsupported();
    return this.#parts.freeze();
  }

  /**
   * Opens a snapshot that the log continues, for another member. The caller must close it.
   */
  async open(): Promise<SnapshotFile> {
    if (this.#parts === undefined) throw unsupported();
    const { store, maker, virtual } = this.#parts;
    for (let attempt = 1; ; attempt++) {
      this.#paged?.snapshotUsed();
      // An open snapshot is not removed, so it may outlast a newer one.
      const current = this.#current;
      const isFresh = current !== undefined && current.lastIncluded.index >= this.#savedIndex;
      if (!isFresh && this.#paged && virtual) return await virtual.open();
      const { lastIncluded } = isFresh ? current : await maker.save();
      try {
        return await store.open(lastIncluded);
      } catch (error) {
        // It was replaced or removed in the meantime.
        if (!isEngineError(error, "INVALID_REQUEST") || attempt === openAttemptsMax) throw error;
      }
    }
  }

  entryApplied(entry: Entry): void {
    this.#parts?.budget.entryApplied(entry);
  }

  /** Called after each slice of applying, with the time that it took. */
  applyTook(tookMs: number): void {
    const parts = this.#parts;
    if (parts === undefined) return;
    parts.budget.applyTook(tookMs);
    parts.checkpoints?.checkpointer.check();
    if (!parts.budget.isPaged) this.#maintained?.maker.check();
  }

  /** The checkpoints, if they cover the log. */
  get #paged(): Checkpoints | undefined {
    const checkpoints = this.#parts?.checkpoints;
    return checkpoints?.isInEffect ? checkpoints : undefined;
  }

  /** The newest snapshot, unless another member could not continue from it with the log. */
  get #current(): SnapshotLabel | undefined {
    const { newest } = this;
    if (newest === undefined || this.#paged === undefined || this.#isAlone) return newest;
    return this.#setup.node.termAt(newest.lastIncluded.index) === undefined ? undefined : newest;
  }

  /** A leader still replicates to members that it is removing, and may need their votes. */
  get #isAlone(): boolean {
    const { node } = this.#setup;
    return node.configuration.members.length === 1 && node.status().peers.length === 0;
  }

  #snapshotToSend(): SnapshotLabel | "making" | undefined {
    const label = this.#current;
    const paged = this.#paged;
    if (paged === undefined) return label;
    const { virtual, maker } = this.#parts!;
    if (virtual?.label !== undefined) return virtual.label;
    if (label !== undefined) paged.snapshotUsed();
    else (virtual ?? maker).begin();
    return label ?? "making";
  }

  /** The last index of the oldest snapshot whose receiver will need the entries after it. */
  #hold(): LogIndex | undefined {
    const { sender, maker, virtual } = this.#parts!;
    const paged = this.#isAlone ? undefined : this.#paged;
    const holds = [sender.hold, paged && maker.index, paged && virtual?.hold, paged?.snapshotInUse];
    holds.push(this.#repairHold);
    const oldest = Math.min(...holds.map((index) => index ?? Number.POSITIVE_INFINITY));
    // The log of a stalled transfer must not fill the disk either.
    return Number.isFinite(oldest) && this.space.spareBytes >= 0 ? (oldest as LogIndex) : undefined;
  }

  /** A log that reaches back to a snapshot or to its start lets a repair rebuild damaged pages. */
  get #repairHold(): LogIndex | undefined {
    const { stateMachine, node } = this.#setup;
    if (!stateMachine.paged?.damage?.count || stateMachine.paged.disk?.isFull) return undefined;
    const index = (this.newest?.lastIncluded.index ?? 0) as LogIndex;
    return node.termAt(index) === undefined ? undefined : index;
  }

  #made(): void {
    this.#paged?.snapshotUsed();
    this.#parts?.sender.check();
    this.#maintained?.purger.check();
  }

  #checkpointed(): void {
    this.space.check();
    this.#checkLog();
    this.#paged?.removeSnapshots();
  }

  #checkLog(): void {
    this.#maintained?.purger.check();
    this.#maintained?.releaser.check(this.#setup.stateMachine.paged?.disk?.isFull === true);
  }

  get #maintained(): Parts | undefined {
    return this.#setup.skipsMaintenance ? undefined : this.#parts;
  }

  /** Periodically checks whether a snapshot or a purge is due. */
  tick(): void {
    const nowMs = this.#setup.clock.nowMs();
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + checkEveryMs;
    this.#maintained?.budget.measure();
    if (this.#paged === undefined) this.#maintained?.maker.check();
    else if (this.#parts?.sender.hold !== undefined || this.#saving > 0) this.#paged.snapshotUsed();
    this.space.tick();
    this.#parts?.virtual?.tick();
    this.#parts?.checkpoints?.tick();
    this.#checkLog();
  }

  /** Called after each step of the core. */
  stepped(): void {
    this.#parts?.sender.check();
    this.#parts?.receiver.check();
  }

  work(work: SnapshotWork): void {
    if (this.#parts === undefined) {
      if (!this.#refusalLogged) this.#setup.logger.error(`${needed}: ${unsupported().message}`);
      this.#refusalLogged = true;
      return;
    }
    const { sender, receiver } = this.#parts;
    switch (work.kind) {
      case "send":
        sender.send(work.peer);
        break;
      case "chunks":
        receiver.chunks(work.from, work.message);
        break;
      case "answer":
        sender.answer(work.from, work.message);
        break;
      default:
        assertNever(work);
    }
  }

  /** Returns whether the reply was for a snapshot. */
  reply(reply: Reply): boolean {
    return this.#parts?.receiver.reply(reply) ?? false;
  }

  /** Aborts all snapshot work and resolves once no file is in use. */
  async close(isClean: boolean): Promise<void> {
    const { maker, virtual, sender, receiver, purger, releaser, checkpoints } = this.#parts ?? {};
    const all = [maker?.close(), sender?.close(), receiver?.close(), purger?.close()];
    this.space.close(closing());
    await Promise.all([...all, virtual?.close(), releaser?.close(), checkpoints?.close(isClean)]);
  }

  /** Runs synchronously after the core accepts the snapshot, so no entry is applied in between. */
  #install({ label, configuration, restoration }: BuiltSnapshot): void {
    const { stateMachine, dropApplies, installed, logger } = this.#setup;
    const { index } = label.lastIncluded;
    dropApplies();
    restoration.finish(index);
    this.#setup.configuration.replace(configuration);
    stateMachine.configured?.(configuration);
    this.#parts?.maker.installed();
    this.#parts?.budget.installed();
    this.#parts?.checkpoints?.installed();
    logger.info(`state replaced by the snapshot up to entry ${index}`);
    this.#setup.observer?.snapshotInstalled(label);
    installed(index);
    this.#parts?.checkpoints?.checkpointer.check();
  }
}

type SnapshotGauge = Extract<
  keyof DriverMetrics,
  "snapshotsSending" | "snapshotsReceiving" | "snapshotIndex" | `page${string}Bytes` | "pageReads"
>;

function isSource(
  stateMachine: StateMachine<unknown>,
): stateMachine is StateMachine<unknown> & SnapshotSource {
  return stateMachine.snapshot !== undefined && stateMachine.restore !== undefined;
}

function unsupported(): EngineError {
  return new EngineError(
    "UNIMPLEMENTED",
    "this node does not support snapshots: its storage cannot store them, or its state " +
      "machine lacks snapshot() and restore()",
  );
}

const needed = "a member needs a snapshot to catch up";
/** How often to check the log size. */
const checkEveryMs = 500;
const openAttemptsMax = 3;
