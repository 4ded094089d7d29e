import { isEngineError } from "../../base/errors.ts";
import { type BatchId, LOG_ORIGIN, type LogIndex } from "../../base/ids.ts";
import { InvariantViolation } from "../../base/invariant.ts";
import type { Driver } from "../../member/node/driver/driver.ts";
import type { KvNode } from "../../member/node/kv-node/kv-node.ts";
import type { HardState } from "../../raft/effects.ts";
import type { Entry } from "../../raft/entry.ts";
import type { LogStore, LogWrite } from "../../raft/ports/log-store.ts";
import type { NodeIdentity, OpenedStorage } from "../../raft/ports/storage-engine.ts";
import type { RaftStatus } from "../../raft/status.ts";
import type { DiskContents } from "../../store/storage/testing/simulated-disk.ts";
import type { NodeMirror } from "../checkers/node-mirror.ts";
import type { CopyLevel, NodeDisk } from "../disk/node-disk.ts";
import { Process } from "../world/process.ts";
import { type ClockState, ProcessClock } from "../world/process-clock.ts";
import type { MemberProgram } from "./member-program.ts";
import {
  addressOf,
  CLUSTER_ID,
  classifyExit,
  classifyPageExit,
  identityOf,
  isInjected,
} from "./node-outside.ts";
import type { Directory, ObservedMachine, SimulatedNodeSetup } from "./node-setup.ts";
import type { ObservedPages } from "./observed-pages.ts";
import { PendingDirectory } from "./pending-directory.ts";
import { keepSnapshot, type PulledSnapshot, pullSnapshot } from "./pull-snapshot.ts";
import { startSimulated } from "./start-simulated.ts";

/** One member: the production driver and a state machine, in a restartable process. */
export class SimulatedNode {
  readonly id: number;
  readonly clock: ClockState = { rate: 1, wallOffsetMs: 0 };
  /** The node's status before the current event. */
  statusBefore: RaftStatus | undefined;
  readonly #setup: SimulatedNodeSetup;
  #process: Process | undefined;
  #driver: Driver<unknown> | undefined;
  #machine: ObservedMachine | undefined;
  #program: MemberProgram | undefined;
  #pages: ObservedPages | undefined;
  #incarnation = 0;
  #damaged: "unnoticed" | "refused" | undefined;
  #directory: Directory;
  #directories = 1;
  #address: string;
  /** The index of the entry that admitted the current directory, or `undefined` if none has. */
  joinedAt: LogIndex | undefined;
  #removed = false;
  /** The node learned that a different directory is registered under its id. */
  #isReplaced = false;
  /** A directory that peers may know about was deleted. */
  #isWiped = false;
  /** A clone is running. Peers that saw the clone first mistake this node for the copy. */
  hasTwin = false;
  /** The directory is being seeded before the first start. */
  #preparing = false;
  /** The node exited so that it can rejoin on its next start. */
  wantsStart = false;
  /**
   * The node has previously exited in order to rejoin, so it tries to rejoin even if replacement is
   * off.
   */
  wasToldToJoin = false;
  readonly pending: PendingDirectory;

  constructor(setup: SimulatedNodeSetup) {
    this.#setup = setup;
    this.id = setup.id;
    this.#address = setup.address ?? addressOf(setup.id);
    this.pending = new PendingDirectory(setup.id, () => ++this.#directories);
    this.#directory = setup.createDirectory(1);
    this.joinedAt = setup.enrolled ? LOG_ORIGIN.index : undefined;
  }

  /** The running process, even if its node is still recovering. */
  get process(): Process | undefined {
    return this.#process?.alive === true ? this.#process : undefined;
  }

  /** The driver, once the node has started. */
  get driver(): Driver<unknown> | undefined {
    return this.process === undefined ? undefined : this.#driver;
  }

  /** The running node's state machine. */
  get machine(): ObservedMachine | undefined {
    return this.process === undefined ? undefined : this.#machine;
  }

  /** The node's services and clients, if its state machine is the key-value store. */
  get program(): MemberProgram | undefined {
    return this.process === undefined ? undefined : this.#program;
  }

  /** The node's key-value operations, if its state machine is the key-value store. */
  get kv(): KvNode | undefined {
    return this.program?.kv;
  }

  /** The running node's page store, unless its state stays in memory. @internal */
  get pages(): ObservedPages | undefined {
    return this.driver && this.#pages;
  }

  /** The node's simulated address. No real socket is opened. */
  get address(): string {
    return this.#address;
  }

  /** Changes the node's address. Call this only while the node is stopped. */
  moveTo(address: string): void {
    const before = this.#address;
    this.#setup.world.note("moved", this.id, 0, () => `${before} to ${address}`);
    this.#setup.seen("member moved");
    this.#address = address;
  }

  /** Whether the node leads a bootstrapped cluster, and so accepts writes. */
  get takesWrites(): boolean {
    const { kv, program } = this;
    return kv?.status().leaderReady === true && program?.founding?.takesCommands !== false;
  }

  get incarnation(): number {
    return this.#incarnation;
  }

  get mirror(): NodeMirror {
    return this.#directory.mirror;
  }

  get disk(): NodeDisk {
    return this.#directory.disk;
  }

  /** Whether the node's data is permanently lost, so that it must not participate again. */
  get isDamaged(): boolean {
    const hasFlips = this.#damaged !== undefined || this.disk.pages.hasFlips;
    return hasFlips || this.#isWiped || this.#isReplaced || this.hasTwin;
  }

  /** Whether the node's log has any entries, even if the node is stopped. */
  get hasEntries(): boolean {
    return this.mirror.written.lastIndex > 0;
  }

  /** Whether the directory belongs to a member, possibly a removed one. */
  get isEnrolled(): boolean {
    return this.joinedAt !== undefined;
  }

  /** Whether the node is an initial member, or replaces one. */
  get isFirst(): boolean {
    return this.#setup.enrolled;
  }

  /** Whether this directory can never be started again. */
  get isSpent(): boolean {
    return this.#removed || this.#isReplaced || this.#damaged === "refused";
  }

  /** Whether the node stopped because it was removed. */
  get isRemoved(): boolean {
    return this.#removed;
  }

  /** Kills the process, if any, and permanently deletes the data directory. */
  retire(): void {
    this.crash("process");
    this.#directories += 1;
    this.#directory = this.#setup.createDirectory(this.#directories);
    this.joinedAt = undefined;
    this.#removed = false;
    this.#preparing = false;
    this.#damaged = undefined;
    this.#isWiped = false;
    this.#isReplaced = false;
    this.hasTwin = false;
    this.pending.deleted();
    this.#setup.network.replaced(this.id);
  }

  /** Replaces the empty directory with the pending one, which entry `joinedAt` admitted. */
  adopt(joinedAt: LogIndex): Directory {
    this.#directory = this.#setup.createDirectory(this.pending.number ?? this.#directories);
    this.joinedAt = joinedAt;
    this.pending.deleted();
    this.#isWiped = false;
    this.#setup.network.replaced(this.id);
    this.#setup.seen("lost member taken in again");
    this.#setup.world.note("taken in", this.id, joinedAt);
    return this.#directory;
  }

  /** Unconditionally deletes an initial member's data. It restarts with its old settings. */
  clear(): void {
    const former = this.mirror;
    this.retire();
    this.mirror.former = former;
    this.joinedAt = LOG_ORIGIN.index;
    this.#isWiped = true;
    this.#setup.world.note("cleared", this.id, this.#directories);
  }

  /**
   * Deletes the data directory of an intact initial member, and returns whether it did. `isKnown`
   * says whether peers may know the old directory.
   */
  wipe(isKnown: boolean): boolean {
    if (!this.#setup.enrolled || !this.isEnrolled || this.#removed || this.#damaged) return false;
    this.clear();
    this.#isWiped = isKnown;
    this.#setup.seen("data directory lost");
    this.#setup.world.note("wiped", this.id, this.#directories);
    return true;
  }

  /** Records whether peers know the deleted directory, or bootstrapped without it. */
  formerIsKnown(isKnown: boolean): void {
    if (this.mirror.former !== undefined) this.#isWiped = isKnown;
  }

  /**
   * Enrolls the current directory, admitted at or before `joinedAt`. With `source`, also tries to
   * copy that node's newest snapshot into it.
   */
  async prepareJoin(joinedAt: LogIndex, source: SimulatedNode | undefined): Promise<void> {
    this.joinedAt = joinedAt;
    this.#setup.world.note("enrolled", this.id, joinedAt);
    if (source === undefined) return;
    this.#preparing = true;
    const directory = this.#directory;
    const pulled = await pullSnapshot(source);
    const isStillPreparing = this.#preparing && directory === this.#directory;
    if (isStillPreparing && pulled !== undefined) await this.#keep(pulled);
    if (directory === this.#directory) this.#preparing = false;
  }

  async #keep(pulled: PulledSnapshot): Promise<void> {
    const { disk, mirror } = this.#directory;
    const process = new Process(this.#setup.world, this.id, 0, () => undefined);
    try {
      const opened = await this.#openStorage(process);
      await keepSnapshot(opened, pulled);
      mirror.saved(pulled.label.lastIncluded);
      this.#setup.seen("snapshot pulled by a node that joins");
    } catch (error) {
      if (!isInjected(error)) throw error;
    }
    process.kill();
    disk.processEnded();
  }

  /** Opens the directory without starting a node. */
  async #openStorage(process: Process): Promise<OpenedStorage> {
    const { random, stalls } = this.#setup;
    const clock = new ProcessClock(process, this.clock, stalls, random.split("preparation"));
    const usesPages = this.#setup.pagesAt?.(this.#incarnation + 1).usesPages;
    return this.disk.open(process, clock, { createIdentity: () => this.#identity(), usesPages });
  }

  /** Kills the process, if any, and rolls the volume back to an older copy. */
  setBack(copy: DiskContents, level?: CopyLevel): void {
    this.crash("process");
    const former = this.mirror;
    this.#directories += 1;
    this.#directory = this.#setup.createDirectory(this.#directories);
    this.disk.restore(copy, level);
    this.mirror.former = former;
    this.mirror.isCopy = true;
    this.#isWiped = true;
    this.#setup.world.note("set back", this.id, this.#directories);
  }

  /** Starts a process, unless one is running or the node cannot start. Takes simulated time. */
  start(): void {
    if (this.process !== undefined || this.#damaged === "refused") return;
    if (!this.isEnrolled || this.#removed || this.#isReplaced || this.#preparing) return;
    const { world, entered, price } = this.#setup;
    this.#incarnation += 1;
    this.wasToldToJoin ||= this.wantsStart;
    this.wantsStart = false;
    const process = new Process(world, this.id, this.#incarnation, () => entered(this), price);
    this.#process = process;
    this.#driver = undefined;
    this.#machine = undefined;
    this.#program = undefined;
    this.statusBefore = undefined;
    world.note("start", this.id, this.#incarnation);
    process.enter(() => this.#run(process));
  }

  /** Kills the process, if any, and never starts this directory again. */
  giveUp(): void {
    this.crash("process");
    this.#isReplaced = true;
  }

  /** Seeds the log before the first start, for scripts that begin from a given state. */
  async prepareLog(hardState: HardState, entries: readonly Entry[]): Promise<void> {
    const { world } = this.#setup;
    const { disk, mirror } = this.#directory;
    const process = new Process(world, this.id, 0, () => undefined);
    const opened = await this.#openStorage(process);
    mirror.durable.take(await writeFirstLog(opened.log, hardState, entries));
    await opened.close();
    process.kill();
    disk.processEnded();
  }

  /** Simulates `kill -9` or a power loss. */
  crash(how: "process" | "power"): void {
    const { process } = this;
    if (process === undefined) {
      if (how !== "power") return;
      this.#preparing = false;
      return this.disk.powerLost();
    }
    this.#setup.world.note(`crash of the ${how}`, this.id, this.#incarnation);
    this.countMetrics();
    process.kill();
    if (how === "power") this.disk.powerLost();
    else this.disk.processEnded();
  }

  /**
   * Kills the process, if any, and flips a bit in the sealed log (`head`: in a segment's first
   * batch). Returns false if there was nothing to damage.
   */
  damage(part: "any" | "head" = "any"): boolean {
    this.crash("process");
    const place = this.disk.flipSealedBit(part);
    if (place === undefined) return false;
    this.#damaged ??= "unnoticed";
    const { world } = this.#setup;
    world.note("bit flipped", this.id, place.offset, () => `${place.path} at byte ${place.offset}`);
    return true;
  }

  /** Flips a bit in a page file or the root. Returns false if there is none. @internal */
  damagePages(file: "pages" | "root"): boolean {
    const place = this.disk.flipPageBit(file);
    if (place === undefined) return false;
    const { world } = this.#setup;
    world.note("bit flipped", this.id, place.offset, () => `${place.path} at byte ${place.offset}`);
    return true;
  }

  /**
   * Kills the process and undoes `damagePages`, unless the damage has already stopped the node.
   * Otherwise the node could stop at any later time, and no limit for a recovery would hold.
   * @internal
   */
  mendPages(): void {
    if (!this.disk.pages.hasFlips || this.#damaged === "refused") return;
    this.crash("process");
    this.disk.pages.mend();
  }

  /** Closes the node gracefully, after which its process exits. */
  shutDown(): void {
    const process = this.process;
    const driver = this.#driver;
    if (process === undefined || driver === undefined) return;
    this.#setup.world.note("shut down", this.id, this.#incarnation);
    process.enter(() => {
      void driver.close();
    });
  }

  /** Reports the current process's metrics. Call this before the process exits. */
  countMetrics(): void {
    const metrics = this.driver?.metrics();
    if (metrics !== undefined) this.#setup.onMetrics(metrics);
  }

  #run(process: Process): void {
    this.#startDriver(process).then(
      (driver) => {
        if (!process.alive) return;
        this.#setup.world.note("runs", this.id, this.#incarnation);
        if (this.#damaged !== undefined) {
          this.#setup.witness.report(
            "damage",
            `node ${this.id} started despite a flipped bit in its log`,
          );
        }
        void driver.closed.then((failure) => this.#ended(process, failure));
      },
      (error: unknown) => this.#ended(process, error),
    );
  }

  async #startDriver(process: Process): Promise<Driver<unknown>> {
    const started = await startSimulated(this.#setup, {
      node: this,
      process,
      directory: this.#directory,
      createIdentity: () => this.#identity(),
      paged: this.#setup.pagesAt?.(process.incarnation),
    });
    this.#pages = started.pages;
    this.#driver = started.member.driver;
    this.#machine = started.machine;
    this.#program = started.program;
    void started.objection.then((error) => {
      if (error !== undefined) this.#ended(process, error);
    });
    return started.member.driver;
  }

  /** Kills the process after its node has stopped, and reports any unexplained failure. */
  #ended(process: Process, failure: unknown): void {
    if (!process.alive) return;
    const { world, witness } = this.#setup;
    world.note("ends", this.id, process.incarnation, () => String(failure ?? "in order"));
    this.countMetrics();
    process.kill();
    this.disk.processEnded();
    this.#setup.onEnded(this);
    const byPages = classifyPageExit(failure);
    if (byPages !== undefined) this.#setup.seen(byPages);
    if (failure === undefined || isInjected(failure)) return;
    if (byPages !== undefined && this.disk.pages.hasFlips) {
      this.#damaged = "refused";
      return;
    }
    const isDamaged = this.isDamaged && byPages === undefined;
    const isWiped = this.mirror.former !== undefined || this.hasTwin;
    const explained = classifyExit(failure, { isWiped, isDamaged, isEmpty: !this.hasEntries });
    if (explained !== undefined) {
      this.#setup.seen(explained);
      if (explained === "NODE_REMOVED") this.#removed = true;
      else if (explained === "damaged log refused") this.#damaged = "refused";
      else if (explained === "started again to join") this.wantsStart = true;
      else this.#isReplaced = true;
      return;
    }
    // An outvoted member gives up its directory. That is correct only after a loss.
    if (isEngineError(failure) && failure.message.startsWith("data divergence")) {
      this.#isReplaced = true;
      witness.report("false alarm", `node ${this.id}: ${failure.message}`);
      return;
    }
    const rule = failure instanceof InvariantViolation ? "assertion" : "unexpected stop";
    const stack = failure instanceof Error ? failure.stack : String(failure);
    witness.report(rule, `node ${this.id}: ${stack}`);
  }

  #identity(): NodeIdentity {
    const joinedAt = this.joinedAt ?? LOG_ORIGIN.index;
    const { members, clusterId = CLUSTER_ID } = this.#setup;
    return identityOf(this.id, this.#directories, { clusterId, members, joinedAt });
  }
}

/** Writes an initial log, and resolves with the write once it is durable. */
async function writeFirstLog(
  log: LogStore,
  hardState: HardState,
  entries: readonly Entry[],
): Promise<LogWrite> {
  const write = { batch: 1 as BatchId, hardState, entries, commitIndex: LOG_ORIGIN.index };
  await new Promise<void>((persisted, failed) => {
    log.start({ persisted: () => persisted(), failed });
    log.write(write);
  });
  return write;
}
