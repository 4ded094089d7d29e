import type { DriverMetrics } from "../../member/node/driver/metrics/metrics.ts";
import type { DriverOptions } from "../../member/node/driver/options.ts";
import type { AnnouncedLimits } from "../../member/node/members/announced-limits.ts";
import type { GivenAddress } from "../../member/node/members/member-search.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import type { RaftOptions } from "../../raft/options.ts";
import type { StateMachine } from "../../raft/ports/state-machine.ts";
import type { NodeMirror } from "../checkers/node-mirror.ts";
import type { Witness } from "../checkers/witness.ts";
import type { NodeDisk } from "../disk/node-disk.ts";
import type { Network } from "../network/network.ts";
import type { Prng } from "../prng.ts";
import type { PagedStart } from "../swarm/page-plan.ts";
import type { StallProfile } from "../world/process-clock.ts";
import type { WorkPrice } from "../world/turn-cost.ts";
import type { World } from "../world/world.ts";
import type { CoverageName } from "./coverage.ts";
import type { MachineWatch } from "./observed-store.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/** A state machine that reports its applied entries and its state to the checkers. */
export interface ObservedMachine extends StateMachine<unknown> {
  /** A hash of the state, or `undefined` if the machine compares states itself. */
  stateHash(): string | undefined;
}

/** Creates an empty state machine for a process starting on `nodeId`. */
export type CreateMachine = (nodeId: number, watch: MachineWatch) => ObservedMachine;

export interface SimulatedNodeSetup {
  readonly id: number;
  readonly members: readonly Member[];
  /** @defaultValue the cluster under test */
  readonly clusterId?: string;
  readonly world: World;
  readonly network: Network;
  /** Creates an empty disk for the node, and the mirror that tracks its expected contents. */
  readonly createDirectory: (number: number) => Directory;
  /** Whether the node is an initial member. Other nodes join later. */
  readonly enrolled: boolean;
  readonly witness: Witness;
  readonly raftOptions: RaftOptions;
  readonly driverOptions: DriverOptions & { readonly unset?: readonly string[] };
  /**
   * How long a member must be silent before its lost directory may be replaced. @defaultValue 0
   * (manual only)
   */
  readonly replaceAfterMs?: number | undefined;
  /** Returns the limits that one start of the node announces. @defaultValue none */
  readonly limitsAt?: ((incarnation: number) => AnnouncedLimits) | undefined;
  /** Returns how one start of the node keeps its pages. @defaultValue no pages @internal */
  readonly pagesAt?: ((incarnation: number) => PagedStart) | undefined;
  readonly stalls: StallProfile;
  /** The simulated cost of work. @defaultValue 1 µs per step */
  readonly price?: WorkPrice;
  readonly random: Prng;
  readonly createMachine: (watch: MachineWatch) => ObservedMachine;
  /** The node's initial address. @defaultValue derived from its machine id */
  readonly address?: string;
  /**
   * Returns the member addresses to configure at each startup. If set, the node also announces its
   * own address.
   * @defaultValue no configured addresses
   */
  readonly addresses?: () => readonly GivenAddress[];
  /** Resolves an address for forwarded calls. @defaultValue resolves nothing */
  readonly nodeAt?: (address: string) => SimulatedNode | undefined;
  /** Called before each event in one of the node's processes. */
  readonly entered: (node: SimulatedNode) => void;
  readonly onLog: (node: SimulatedNode, message: string) => void;
  /** Called for each rare branch taken. */
  readonly seen: (branch: CoverageName) => void;
  /** Called when the state should be compared across nodes, such as after a restore. */
  readonly onState: (node: SimulatedNode, machine: ObservedMachine) => void;
  /** Called with the node's metrics when its process exits. */
  readonly onMetrics: (metrics: DriverMetrics) => void;
  /** Called when the process exits on its own, cleanly or with an error. */
  readonly onEnded: (node: SimulatedNode) => void;
}

/** A data directory, as the checkers see it. */
export interface Directory {
  readonly disk: NodeDisk;
  readonly mirror: NodeMirror;
}
