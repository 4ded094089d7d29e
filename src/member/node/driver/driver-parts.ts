import { ClockWatch } from "../../../base/clock-watch.ts";
import { type Logger, silentLogger } from "../../../base/ports/logger.ts";
import type { OpenedStorage } from "../../../raft/ports/storage-engine.ts";
import type { RaftNode } from "../../../raft/raft-node.ts";
import { ClusterTime } from "./cluster-time.ts";
import { DamageMonitor } from "./condition/damage-monitor.ts";
import { NodeCondition } from "./condition/node-condition.ts";
import { CoreLoop } from "./core-loop.ts";
import { type DriverSetup, nodeOf } from "./driver-setup.ts";
import { LeaderSilence } from "./leadership/leader-silence.ts";
import { LeaderTracker } from "./leadership/leader-tracker.ts";
import { Leadership, leaderHintOf } from "./leadership/leadership.ts";
import { Lifecycle } from "./lifecycle.ts";
import type { LogTap } from "./log-tap.ts";
import { type BootstrapGate, OPEN_GATE } from "./membership/bootstrap-gate.ts";
import { MemberAddresses } from "./membership/member-addresses.ts";
import { Membership } from "./membership/membership.ts";
import { ReachableMembers } from "./membership/reachable-members.ts";
import { Latencies } from "./metrics/latencies.ts";
import { Counters } from "./metrics/metrics.ts";
import { NodeEvents } from "./node-events.ts";
import type { Recovered } from "./recovery/recovery.ts";
import { Requests } from "./requests.ts";
import { Snapshots, type SnapshotsSetup } from "./snapshots/snapshots.ts";
import { TickFeed } from "./tick-feed.ts";
import { CommandPool } from "./writes/command-pool.ts";

/**
 * Constructs and wires the components of a node. Nothing runs until `loop.start` and
 * `lifecycle.run` are called. After that, the components communicate through `events`.
 */
export class DriverParts<Result> {
  readonly leader = new LeaderTracker();
  readonly ticks = new TickFeed();
  readonly counters = new Counters();
  readonly latencies = new Latencies();
  readonly events = new NodeEvents<Result>(this);
  readonly logger: Logger;
  readonly node: RaftNode;
  readonly time: ClusterTime;
  readonly membership: Membership;
  readonly silence: LeaderSilence;
  readonly loop: CoreLoop<Result>;
  readonly condition: NodeCondition;
  readonly damage: DamageMonitor;
  readonly requests: Requests<Result>;
  readonly snapshots: Snapshots;
  readonly leadership: Leadership;
  readonly lifecycle: Lifecycle;
  readonly takingPart: BootstrapGate;
  readonly places: MemberAddresses;
  readonly logTap: LogTap | undefined;
  readonly commandPool: CommandPool;

  constructor(setup: DriverSetup<Result>, recovered: Recovered) {
    const { clock, raftOptions, options, transport, storage, logger = silentLogger } = setup;
    const { takingPart = OPEN_GATE, logTap } = setup;
    const { electionTimeoutMs, heartbeatIntervalMs } = raftOptions;
    const { identity, log } = storage;
    const { configuration, replayed, tail } = recovered;
    const node = nodeOf(setup, recovered);
    this.logger = logger;
    this.node = node;
    this.damage = new DamageMonitor(setup, node);
    this.logTap = logTap;
    this.commandPool = new CommandPool({ node, log, clock });
    this.time = new ClusterTime(clock, setup.stamps);
    this.time.restored(tail);
    this.takingPart = takingPart;
    this.places = new MemberAddresses(setup.places, setup.announcedPlaces);
    takingPart.logged(tail);
    setup.onLogged?.(tail);
    this.membership = new Membership({ identity, configuration, clock, logger, electionTimeoutMs });
    this.silence = new LeaderSilence({ ...setup, node, electionTimeoutMs });
    const { time, silence, places, counters, latencies, events } = this;
    const clocks = new ClockWatch(clock, options.clockJumpMs);
    const shared = {
      ...setup,
      ...options,
      takingPart,
      clocks,
      node,
      log,
      configuration: this.membership.applied,
      electionTimeoutMs,
      heartbeatIntervalMs,
      logger,
      ...{ counters, latencies },
    };
    const reachable = new ReachableMembers(node, transport, places);
    places.onChange = () => reachable.update(node.configuration);
    const loop = new CoreLoop<Result>({ ...shared, reachable, silence, time, events });
    this.loop = loop;
    this.condition = new NodeCondition({
      ...shared,
      loop,
      silence,
      transfer: (target) => this.requests.transfer(target),
    });
    this.requests = new Requests({
      ...shared,
      post: loop.post,
      writing: () => loop.writing,
      applying: () => loop.applying,
      leaderHint: () => leaderHintOf(node, places),
      commandBytesMax: setup.commandBytesMax ?? Number.POSITIVE_INFINITY,
      diskFull: () => this.condition.refusesWrites,
      logFull: () => this.snapshots.logFull,
      notServing: () => this.refusal,
      dataRefusal: () => this.dataRefusal,
      joined: () => this.lifecycle.reviewTick(),
    });
    this.snapshots = this.#newSnapshots({ ...shared, replayed }, storage);
    this.leadership = new Leadership(this.leader, shared);
    this.lifecycle = new Lifecycle({
      ...shared,
      onTick: (lateMs) => events.tick(lateMs),
      tickDueMs: () => events.tickDueMs,
      onClockJump: (byMs) => events.clockJumped(byMs),
      quiesce: () => this.#quiesce(),
      idle: () => this.requests.idle,
      hasOnlyFollowerReads: () => this.requests.hasOnlyFollowerReads,
    });
  }

  #newSnapshots(shared: Omit<SnapshotsSetup, SnapshotWiring>, storage: OpenedStorage): Snapshots {
    const { loop, events } = this;
    return new Snapshots({
      ...shared,
      self: storage.identity.nodeId,
      snapshots: storage.snapshots,
      pages: storage.pages,
      post: loop.post,
      issueRequestId: () => this.requests.issueId(),
      dropApplies: () => loop.dropApplies(),
      resumeApply: () => loop.resumeApplies(),
      isWithinEntry: () => loop.applying,
      installed: (upTo) => events.installed(upTo),
      failed: (error) => loop.fail(error),
    });
  }

  async #quiesce(): Promise<void> {
    await this.snapshots.close(this.lifecycle.failure === undefined);
    await this.logTap?.closing();
    this.damage.save();
  }

  /** The error that calls are currently rejected with, if any. */
  get refusal(): Error | undefined {
    return this.lifecycle.refusal ?? this.takingPart.refusal;
  }

  /** The error for reads and writes. Unlike `refusal`, it leaves administration possible. */
  get dataRefusal(): Error | undefined {
    return this.refusal ?? this.takingPart.dispute;
  }
}

type SnapshotWiring =
  | "self"
  | "snapshots"
  | "post"
  | "issueRequestId"
  | "dropApplies"
  | "resumeApply"
  | "isWithinEntry"
  | "installed"
  | "failed";
