import { EngineError } from "../../../base/errors.ts";
import type { LogId, LogIndex } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { Driver } from "../driver/driver.ts";
import type { DriverSetup } from "../driver/driver-setup.ts";
import type { BootstrapGate, WaitingNode } from "../driver/membership/bootstrap-gate.ts";
import type { RaiseLevel } from "../driver/membership/system-command.ts";
import type { DataIntegrity } from "../kv-node/local-node.ts";
import { CopyRecovery, type RecoveringNode, voterListOf } from "./copy-recovery.ts";
import { DataChecks } from "./divergence/data-checks.ts";
import { type DataReport, DivergenceMonitor } from "./divergence/divergence-monitor.ts";
import { LeaderCheck } from "./divergence/leader-check.ts";
import type { LogSummary } from "./divergence/log-summary.ts";
import { TermMarkers, termMarkerCommand } from "./divergence/term-markers.ts";
import type { IncarnationTracker } from "./incarnation-tracker.ts";
import type { Greeting, Introduction } from "./introduction.ts";
import { greetMember, type MemberGreeterSetup } from "./member-greeter.ts";
import { RejoinRequired } from "./rejoin-required.ts";
import type { SystemStateMachine } from "./system-state-machine.ts";

export interface MemberIntegritySetup<Result>
  extends Pick<DriverSetup<Result>, "storage" | "options" | "clock" | "random" | "logger">,
    Pick<MemberGreeterSetup, "greet" | "secret" | "introduction"> {
  readonly stateMachine: SystemStateMachine<Result>;
  readonly starts: IncarnationTracker;
  /** Addresses of other members from the settings. */
  readonly addresses: readonly string[];
}

/**
 * Keeps a member from serving data that is not the cluster's. Connects the recovery of copied
 * directories and the comparison of logs and states to the node and its handshakes.
 */
export class MemberIntegrity<Result> implements DataIntegrity {
  readonly monitor: DivergenceMonitor;
  readonly checks: DataChecks;
  readonly #setup: MemberIntegritySetup<Result>;
  readonly #markers: TermMarkers;
  readonly #copy: CopyRecovery;
  #driver: Driver<Result> | undefined;
  #node: WaitingNode | undefined;
  /** Set once this directory must not be used any more. */
  #abandoned: EngineError | undefined;

  constructor(setup: MemberIntegritySetup<Result>) {
    const { storage, stateMachine, starts, options, logger = silentLogger } = setup;
    const self = storage.identity.nodeId;
    this.#setup = setup;
    this.#markers = new TermMarkers(storage.starts, storage.log.recovered.last.index);
    this.#abandoned = starts.abandoned === undefined ? undefined : stopping(starts.abandoned);
    const configuration = () => this.#running.status().configuration;
    this.monitor = new DivergenceMonitor({
      ...{ self, configuration, logger },
      instanceOf: (id) => stateMachine.instanceOf(id),
      ownLog: () => this.#markers.summary(this.#running),
      ownHash: () => this.checks.latest,
      onOutvoted: (reason) => this.#abandon(reason),
    });
    this.checks = new DataChecks({
      ...{ ...setup, self, logger, monitor: this.monitor },
      intervalMs: stateMachine.snapshot === undefined ? 0 : options.verifyIntervalMs,
      members: () => configuration().members,
      leads: () => this.#running.leads,
      lastApplied: () => stateMachine.lastApplied,
      freeze: () => stateMachine.inner.comparableState?.() ?? stateMachine.inner.snapshot!(),
      propose: (command) => this.#running.proposeSystem(command),
      ask: (address) => this.#ask(address),
      onError: (error) => this.#fail(error),
    });
    this.#copy = new CopyRecovery({ ...setup, self, logger, ask: (at) => this.#ask(at) });
    stateMachine.onNote = (note, index) => this.#applied(note, index);
  }

  /** Returns a gate that is closed whenever `bootstrap` is, or this node's data is in doubt. */
  gate(bootstrap: BootstrapGate): BootstrapGate {
    const refusal = () => this.#abandoned ?? bootstrap.refusal ?? this.#copy.refusal;
    const { monitor } = this;
    const leaders = new LeaderCheck({
      ownLog: () => this.#markers.summary(this.#running),
      logOf: (id) => monitor.logOf(id),
      refresh: (id) => this.checks.report([id]),
    });
    return {
      get refusal() {
        return refusal();
      },
      get dispute() {
        return monitor.dispute;
      },
      get takesCommands() {
        return bootstrap.takesCommands;
      },
      ignores: (peer, message) => monitor.hasOtherLog(peer) || !leaders.admits(peer, message),
      whenTakingCommands: (timeoutMs) => bootstrap.whenTakingCommands(timeoutMs),
      begin: (node) => {
        this.#node = node;
        bootstrap.begin(node);
      },
      logged: (entries) => {
        bootstrap.logged(entries);
        this.#logged(entries);
      },
      end: () => {
        bootstrap.end();
        this.#copy.end();
        this.checks.close();
      },
    };
  }

  /** Call once the node runs. */
  start(driver: Driver<Result>): void {
    this.#driver = driver;
    this.#markers.save();
    driver.ticks.subscribe(() => {
      if (this.monitor.alarm !== undefined) this.monitor.review();
      this.checks.followAlarm();
      this.checks.tick();
      this.#copy.tick();
    });
    if (this.#abandoned !== undefined) return;
    this.#copy.run(this.#recoveringNode(driver)).catch((error: unknown) => this.#fail(error));
  }

  /** Returns the command that follows a leader's noop. A node without peers needs none. */
  firstCommandOf(noop: LogId): Uint8Array | undefined {
    const members = this.#node?.configuration().members.length ?? 1;
    return members > 1 ? termMarkerCommand(noop, this.#setup.random) : undefined;
  }

  get summary(): LogSummary | undefined {
    return this.#driver && this.#markers.summary(this.#running);
  }

  /** The fields that this node adds to its side of a bootstrap handshake. */
  get introduction(): Pick<Introduction, "log" | "stateHash"> {
    return { log: this.summary, stateHash: this.checks.latest };
  }

  /** The fields that this node adds to a handshake response. */
  get position(): Pick<Greeting, "lastLog" | "voterList"> {
    const status = this.#driver?.status();
    return status ? { lastLog: status.last, voterList: voterListOf(status.configuration) } : {};
  }

  /** Takes the report of a verified peer. Returns the reason to refuse it, if its log conflicts. */
  heard(peer: DataReport & Pick<Introduction, "address">): string | undefined {
    const driver = this.#driver;
    if (driver === undefined) return undefined;
    this.#copy.calledBy(peer);
    const conflict = this.monitor.heard(peer);
    this.checks.followAlarm();
    if (conflict === undefined && peer.log && peer.nodeId === driver.leader.current?.leaderId) {
      this.#markers.adopt(peer.log, this.#running);
      this.#markers.save();
    }
    return conflict;
  }

  get #running(): Driver<Result> {
    return this.#driver!;
  }

  async #ask(address: string): Promise<Greeting | undefined> {
    const { storage, stateMachine: directory } = this.#setup;
    const setup = { ...this.#setup, identity: storage.identity, directory };
    const greeting = await greetMember(setup, address);
    if (greeting !== undefined) this.heard(greeting.from);
    return greeting;
  }

  #logged(entries: readonly Entry[]): void {
    // A peer that was compatible with the shorter log may conflict with this term.
    if (this.#markers.logged(entries) && this.#driver !== undefined) this.monitor.review();
  }

  #applied(note: RaiseLevel, index: LogIndex): void {
    this.#markers.applied(note, index);
    // The other members have long finished the checks that a startup replays.
    if (this.#driver === undefined) return;
    this.#markers.save();
    if (note.checksState && this.#setup.stateMachine.snapshot) this.checks.requested(index);
  }

  #recoveringNode(driver: Driver<Result>): RecoveringNode {
    return {
      voters: () => voterListOf(driver.status().configuration),
      log: () => ({ ...driver.status(), isWriting: driver.isWriting }),
      abstain: (term, logFloor) => this.#node?.abstain(term, logFloor.index > 0, logFloor),
      stop: (reason) => this.#node?.expel(new RejoinRequired(reason)),
      abandon: (reason) => this.#abandon(reason),
    };
  }

  /** Stops serving at once, and stops the node when the directory is marked. */
  #abandon(reason: string): void {
    if (this.#abandoned !== undefined || !this.#running.serving) return;
    this.#abandoned = stopping(reason);
    // The other members learn of the difference from this node's last report.
    const reported = this.checks.report();
    void Promise.all([this.#setup.starts.abandon(reason), reported]).then(() => {
      this.#node?.expel(new RejoinRequired(reason));
    });
  }

  #fail(cause: unknown): void {
    const message = `failed to check this node's data: ${String(cause)}`;
    this.#node?.expel(new EngineError("DATA_CORRUPTION", message, { cause }));
  }
}

function stopping(reason: string): EngineError {
  return new EngineError("CLUSTER_UNAVAILABLE", reason);
}
