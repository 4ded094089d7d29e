import type { Entry, HardState, LogIndex, NodeIdentity, OpenedStorage } from "@d-engine/core";
import { InvariantViolation, LOG_ORIGIN, type RaftStatus } from "@d-engine/core";
import type { Driver, KvNode } from "@d-engine/node";
import type { DiskContents } from "@d-engine/storage/testing";
import type { NodeMirror } from "../checkers/node-mirror.js";
import type { NodeDisk } from "../disk/node-disk.js";
import { Process } from "../world/process.js";
import { type ClockState, ProcessClock } from "../world/process-clock.js";
import type { MemberProgram } from "./member-program.js";
import { addressOf, CLUSTER_ID, explainedEnd, identityOf, isInjected } from "./node-outside.js";
import type { Directory, ObservedMachine, SimulatedNodeSetup } from "./node-setup.js";
import { PendingDirectory } from "./pending-directory.js";
import { keepSnapshot, type PulledSnapshot, pullSnapshot } from "./pull-snapshot.js";
import { startSimulated } from "./start-simulated.js";
import { writeFirstLog } from "./write-first-log.js";

/** One member: the production driver and a state machine in a process that can be killed and started. */
export class SimulatedNode {
  readonly id: number;
  readonly clock: ClockState = { rate: 1, wallOffsetMs: 0 };
  /** The node's status before the event in hand; for checkers that compare. */
  statusBefore: RaftStatus | undefined;
  readonly #setup: SimulatedNodeSetup;
  #process: Process | undefined;
  #driver: Driver<unknown> | undefined;
  #machine: ObservedMachine | undefined;
  #program: MemberProgram | undefined;
  #incarnation = 0;
  #damaged: "unnoticed" | "refused" | undefined;
  #directory: Directory;
  #directories = 1;
  #address: string;
  /** The entry that admitted the present directory; `undefined` while it is of no member. */
  joinedAt: LogIndex | undefined;
  #removed = false;
  /** It was told that another directory is known under its id. */
  #isReplaced = false;
  /** A directory that others may know was deleted. */
  #isWiped = false;
  /** A copy of its volume runs beside it: who met that first takes this node for the copy. */
  hasTwin = false;
  /** The directory is being filled before the first start. */
  #preparing = false;
  /** It has ended, and finds its place when it is started again. */
  wantsStart = false;
  /** It has ended in that way before. It looks for its place from then on, even in a run that replaces nobody. */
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

  /** The running process, whether or not the node in it has recovered yet. */
  get process(): Process | undefined {
    return this.#process?.alive === true ? this.#process : undefined;
  }

  /** The driver, once it can be called. */
  get driver(): Driver<unknown> | undefined {
    return this.process === undefined ? undefined : this.#driver;
  }

  /** The state that the driver feeds. */
  get machine(): ObservedMachine | undefined {
    return this.process === undefined ? undefined : this.#machine;
  }

  /** What runs around the driver, when that feeds a key-value store. */
  get program(): MemberProgram | undefined {
    return this.process === undefined ? undefined : this.#program;
  }

  /** The key-value operations of the node, when that is its state machine. */
  get kv(): KvNode | undefined {
    return this.program?.kv;
  }

  /** Where members and clients find the node; no socket listens there. */
  get address(): string {
    return this.#address;
  }

  /** The node is found elsewhere from now on; only while none of its processes runs. */
  moveTo(address: string): void {
    const before = this.#address;
    this.#setup.world.note("moved", this.id, 0, () => `${before} to ${address}`);
    this.#setup.seen("member moved");
    this.#address = address;
  }

  /** Whether it leads a cluster that is founded, and so takes writes. */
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

  /** Whether what this node had is lost for good: it must never take part again as it is. */
  get isDamaged(): boolean {
    return this.#damaged !== undefined || this.#isWiped || this.#isReplaced || this.hasTwin;
  }

  /** Whether its log has an entry, whether it runs or not. */
  get hasEntries(): boolean {
    return this.mirror.written.lastIndex > 0;
  }

  /** Whether its directory is that of a member, of one that was removed perhaps. */
  get isEnrolled(): boolean {
    return this.joinedAt !== undefined;
  }

  /** Whether it began with the cluster, or runs in the place of such a node. */
  get isFirst(): boolean {
    return this.#setup.enrolled;
  }

  /** Whether no start of its directory can succeed any more. */
  get isSpent(): boolean {
    return this.#removed || this.#isReplaced || this.#damaged === "refused";
  }

  /** Whether it has stopped because it was removed. */
  get isRemoved(): boolean {
    return this.#removed;
  }

  /** Its process, if any, is killed, and its data directory deleted for good. */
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

  /** The cluster has taken the node in by this entry: the directory of which it knows takes the place of the empty one. */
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

  /** Deletes what a first member has, whatever is wrong with it, and lets it start with its old settings. */
  clear(): void {
    const former = this.mirror;
    this.retire();
    this.mirror.former = former;
    this.joinedAt = LOG_ORIGIN.index;
    this.#isWiped = true;
    this.#setup.world.note("cleared", this.id, this.#directories);
  }

  /**
   * Deletes the data directory of a first member, which is to start again with the same settings;
   * `isKnown`: as another one than the others may know. Answers whether it is one.
   */
  wipe(isKnown: boolean): boolean {
    if (!this.#setup.enrolled || !this.isEnrolled || this.#removed || this.#damaged) return false;
    this.clear();
    this.#isWiped = isKnown;
    this.#setup.seen("data directory lost");
    this.#setup.world.note("wiped", this.id, this.#directories);
    return true;
  }

  /** Whether the others know the directory that was deleted, as the node has learned: founded without it, they do not. */
  formerIsKnown(isKnown: boolean): void {
    if (this.mirror.former !== undefined) this.#isWiped = isKnown;
  }

  /**
   * The cluster has admitted the node by this entry, or one before, with the directory that it has
   * now. With `source`, that one's newest snapshot is copied into it, as far as that goes.
   */
  async prepareJoin(joinedAt: LogIndex, source: SimulatedNode | undefined): Promise<void> {
    this.joinedAt = joinedAt;
    this.#setup.world.note("enrolled", this.id, joinedAt);
    if (source === undefined) return;
    this.#preparing = true;
    const directory = this.#directory;
    const pulled = await pullSnapshot(source);
    const goesOn = this.#preparing && directory === this.#directory;
    if (goesOn && pulled !== undefined) await this.#keep(pulled);
    if (directory === this.#directory) this.#preparing = false;
  }

  async #keep(pulled: PulledSnapshot): Promise<void> {
    const { disk, mirror } = this.#directory;
    const process = new Process(this.#setup.world, this.id, 0, () => undefined);
    try {
      const opened = await this.#openAlone(process);
      await keepSnapshot(opened, pulled);
      mirror.saved(pulled.label.lastIncluded);
      this.#setup.seen("snapshot pulled by a node that joins");
    } catch (error) {
      if (!isInjected(error)) throw error;
    }
    process.kill();
    disk.processEnded();
  }

  /** Opens the directory for preparations, without a node in it. */
  async #openAlone(process: Process): Promise<OpenedStorage> {
    const { random, stalls } = this.#setup;
    const clock = new ProcessClock(process, this.clock, stalls, random.split("preparation"));
    return this.disk.open(process, clock, { createIdentity: () => this.#identity() });
  }

  /** Kills the process, if one runs, and puts an older copy of its volume in place of what is there. */
  setBack(copy: DiskContents): void {
    this.crash("process");
    const former = this.mirror;
    this.#directories += 1;
    this.#directory = this.#setup.createDirectory(this.#directories);
    this.disk.restore(copy);
    this.mirror.former = former;
    this.mirror.isCopy = true;
    this.#isWiped = true;
    this.#setup.world.note("set back", this.id, this.#directories);
  }

  /** Starts a process unless one runs, or the log is known to be damaged. Takes simulated time. */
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

  /** Kills the process, if one runs; this directory is never started again. */
  giveUp(): void {
    this.crash("process");
    this.#isReplaced = true;
  }

  /** Writes a log before the first start, for scripts that begin in the middle of a story. */
  async prepareLog(hardState: HardState, entries: readonly Entry[]): Promise<void> {
    const { world } = this.#setup;
    const { disk, mirror } = this.#directory;
    const process = new Process(world, this.id, 0, () => undefined);
    const opened = await this.#openAlone(process);
    mirror.durable.take(await writeFirstLog(opened.log, hardState, entries));
    await opened.close();
    process.kill();
    disk.processEnded();
  }

  /** `kill -9`, or a power loss. */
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
   * Kills the process, if one runs, and flips a bit of what its log holds for good (scenarios 53
   * and 54); `head`: of what a segment begins with. Answers whether there was anything to damage.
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

  /** Asks the node to close in order; its process ends when it has. */
  shutDown(): void {
    const process = this.process;
    const driver = this.#driver;
    if (process === undefined || driver === undefined) return;
    this.#setup.world.note("shut down", this.id, this.#incarnation);
    process.enter(() => {
      void driver.close();
    });
  }

  /** Hands over what the present process counted; called before it ends. */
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
          this.#setup.witness.report("damage", `node ${this.id} runs on a log with a flipped bit`);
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
    });
    this.#driver = started.member.driver;
    this.#machine = started.machine;
    this.#program = started.program;
    void started.objection.then((error) => {
      if (error !== undefined) this.#ended(process, error);
    });
    return started.member.driver;
  }

  /** The process goes when its node has ended; only an injected fault may have ended it. */
  #ended(process: Process, failure: unknown): void {
    if (!process.alive) return;
    const { world, witness } = this.#setup;
    world.note("ends", this.id, process.incarnation, () => String(failure ?? "in order"));
    this.countMetrics();
    process.kill();
    this.disk.processEnded();
    this.#setup.onEnded(this);
    if (failure === undefined || isInjected(failure)) return;
    const { isDamaged } = this;
    const isWiped = this.mirror.former !== undefined || this.hasTwin;
    const explained = explainedEnd(failure, { isWiped, isDamaged });
    if (explained !== undefined) {
      this.#setup.seen(explained);
      if (explained === "NODE_REMOVED") this.#removed = true;
      else if (explained === "damaged log refused") this.#damaged = "refused";
      else if (explained === "started again to join") this.wantsStart = true;
      else this.#isReplaced = true;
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
