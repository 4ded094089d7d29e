import { LOG_ORIGIN, type LogIndex, type NodeId } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import { resolveRaftOptions } from "../../../../raft/options.ts";
import type { Transport } from "../../../../raft/ports/transport.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import { KvNode } from "../../kv-node/kv-node.ts";
import { kvStamps } from "../../kv-node/kv-stamps.ts";
import { SystemStateMachine } from "../../members/system-state-machine.ts";
import { Driver } from "../driver.ts";
import { AlarmLog } from "../membership/alarm-log.ts";
import type { DriverObserver } from "../observer.ts";
import { DRIVER_DEFAULTS, type DriverOptions } from "../options.ts";
import { LeaseFeed } from "../reads/lease-feed.ts";
import { ManualStorage } from "./manual-storage.ts";
import { NullTransport } from "./null-transport.ts";
import { VirtualClock } from "./virtual-clock.ts";
import { VirtualNetwork } from "./virtual-network.ts";

export interface KvNodeParts {
  readonly clock?: VirtualClock;
  /** The clock passed to the driver. @defaultValue `clock` */
  readonly driverClock?: Clock;
  readonly storage?: ManualStorage;
  readonly store?: KvStateMachine;
  readonly transport?: Transport;
  readonly logger?: Logger;
  readonly observer?: DriverObserver;
  readonly options?: Partial<DriverOptions>;
  readonly signal?: AbortSignal;
  /** @defaultValue 1 */
  readonly id?: number;
  /** The fixed random value used for this node's election timeouts. @defaultValue 0.5 */
  readonly chance?: number;
  /** Addresses of the voters, node 1 first. */
  readonly voters?: readonly string[];
  /** Index of the entry that added this node. @defaultValue 0 */
  readonly joinedAt?: number;
  /** Whether the node applies system commands, as a cluster member does. @defaultValue false */
  readonly hasSystemState?: boolean;
  readonly openingCommand?: () => Uint8Array | undefined;
}

export interface RunningKvNode {
  readonly clock: VirtualClock;
  readonly storage: ManualStorage;
  readonly store: KvStateMachine;
  readonly node: KvNode;
  readonly lease: LeaseFeed;
}

/** Starts the production driver with a virtual clock and in-memory storage. */
export async function startKvNode(parts: KvNodeParts = {}): Promise<RunningKvNode> {
  const clock = parts.clock ?? new VirtualClock();
  const storage = parts.storage ?? new ManualStorage(clock);
  const store = parts.store ?? new KvStateMachine();
  const voters = parts.voters ?? ["127.0.0.1:9081"];
  const lease = new LeaseFeed();
  const opened = await storage.open({
    createIdentity: () => ({
      nodeId: (parts.id ?? 1) as NodeId,
      clusterId: "c".repeat(32),
      instanceId: "1".repeat(32),
      bootstrap: {
        logId: LOG_ORIGIN,
        members: voters.map((address, at) => ({
          id: (at + 1) as NodeId,
          address,
          status: "active",
        })),
        outgoingVoters: undefined,
      },
      joinedAt: (parts.joinedAt ?? 0) as LogIndex,
    }),
  });
  const system = parts.hasSystemState
    ? new SystemStateMachine(store, opened.identity.bootstrap)
    : undefined;
  const alarms = system && new AlarmLog(system);
  const driver = await Driver.start({
    storage: opened,
    stateMachine: system ?? store,
    reservations: system,
    alarms,
    onLogged: (entries) => alarms?.logged(entries),
    stamps: kvStamps(store),
    openingCommand: parts.openingCommand,
    transport: parts.transport ?? new NullTransport(),
    clock: parts.driverClock ?? clock,
    random: { next: () => parts.chance ?? 0.5 },
    raftOptions: resolveRaftOptions({}),
    options: { ...DRIVER_DEFAULTS, ...parts.options },
    logger: parts.logger,
    observer: parts.observer,
    lease,
    signal: parts.signal,
  });
  return { clock, storage, store, node: new KvNode(driver, store), lease };
}

/** Like `startKvNode`, but waits until the node is a ready leader. */
export async function startLeader(parts: KvNodeParts = {}): Promise<RunningKvNode> {
  const running = await startKvNode(parts);
  const led = await running.clock.advanceUntil(
    () => running.node.driver.leader.current !== undefined,
  );
  if (!led) throw new Error("no leader within a minute");
  return running;
}

export interface Cluster {
  readonly clock: VirtualClock;
  readonly network: VirtualNetwork;
  /** Ordered by node ID. */
  readonly nodes: readonly RunningKvNode[];
  /** Returns the ready leader, if there is exactly one. */
  leader(): RunningKvNode | undefined;
}

/** Starts three nodes and waits for a leader, usually node 1. */
export async function startCluster(
  options?: Partial<DriverOptions>,
  shared?: Pick<KvNodeParts, "hasSystemState">,
): Promise<Cluster> {
  const clock = new VirtualClock();
  const network = new VirtualNetwork(clock);
  const voters = ["a:1", "b:2", "c:3"];
  const nodes: RunningKvNode[] = [];
  for (const [at] of voters.entries()) {
    const transport = network.transport((at + 1) as NodeId);
    const parts = { ...shared, clock, transport, voters, id: at + 1, chance: at * 0.3 };
    nodes.push(await startKvNode(options === undefined ? parts : { ...parts, options }));
  }
  const leader = (): RunningKvNode | undefined => {
    const leading = nodes.filter(({ node }) => node.status().leaderReady);
    return leading.length === 1 ? leading[0] : undefined;
  };
  await clock.advanceUntil(() => leader() !== undefined);
  return { clock, network, nodes, leader };
}
