import type { Clock } from "../../base/ports/clock.ts";
import { CONNECT_DEFAULTS } from "../../client/connections/connect-options.ts";
import { withinCluster } from "../../client/connections/known-cluster.ts";
import { NodeConnections } from "../../client/connections/node-connections.ts";
import { connectLazilyOver } from "../../client/remote/connect.ts";
import { EmbeddedClient } from "../../member/node/clients/embedded-client.ts";
import { ForwardingClient } from "../../member/node/clients/forwarding-client.ts";
import { KvNode } from "../../member/node/kv-node/kv-node.ts";
import type { Member, PeerWay } from "../../member/node/members/start-member.ts";
import { MemberServices } from "../../member/node/services/member-services.ts";
import { STREAM_DEFAULTS } from "../../member/node/streams/limits.ts";
import type { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import { embeddedClient } from "../client/client-place.ts";
import { methodsOf, type ServedMethods } from "../client/served-call.ts";
import { SimulatedChannel } from "../client/simulated-channel.ts";
import type { Network } from "../network/network.ts";
import type { Prng } from "../prng.ts";
import type { Process } from "../world/process.ts";
import type { World } from "../world/world.ts";
import type { SimulatedNode } from "./simulated-node.ts";

export interface MemberProgramSetup {
  readonly world: World;
  readonly network: Network;
  readonly process: Process;
  readonly clock: Clock;
  readonly random: Prng;
  readonly member: Member<unknown, PeerWay>;
  readonly store: KvStateMachine;
  /** The address that clients connect to. */
  readonly address: string;
  /** Returns the node currently at an address. */
  readonly nodeAt: (address: string) => SimulatedNode | undefined;
  readonly onBug: (error: unknown) => void;
}

/** The dependencies of a node's outgoing calls. */
export type ChannelSetup = Pick<
  MemberProgramSetup,
  "world" | "network" | "process" | "random" | "nodeAt" | "onBug"
>;

/** Returns a factory for channels from a process to any address. */
export function channelsOf({ world, network, process, random, nodeAt, onBug }: ChannelSetup) {
  const onHeard = (): void => undefined;
  const channel = { world, network, random, place: embeddedClient(process), onBug, onHeard };
  return (address: string): SimulatedChannel => new SimulatedChannel(address, nodeAt, channel);
}

/** Wraps a channel factory to wait for the connection, for one-off calls. */
export function connecting(channels: ReturnType<typeof channelsOf>) {
  return async (address: string): Promise<SimulatedChannel> => {
    const channel = channels(address);
    await channel.becomesUp(CONNECT_DEFAULTS.connectTimeoutMs);
    return channel;
  };
}

/** Runs a key-value node in-process, like an embedded engine, with its services and clients. */
export class MemberProgram {
  readonly kv: KvNode;
  readonly methods: ServedMethods;
  readonly founding: Member<unknown, PeerWay>["founding"];
  /** A client that talks only to this node. */
  readonly local: EmbeddedClient;
  /** A client that forwards leader-only operations to the leader. */
  readonly client: ForwardingClient;

  constructor(setup: MemberProgramSetup) {
    const { member, store, clock, address, onBug } = setup;
    const { driver } = member;
    // The cast is safe, because the driver's results come from this store.
    this.kv = new KvNode(driver as never, store, member.features);
    this.kv.integrity = member.integrity;
    this.founding = member.founding;
    const { services } = new MemberServices({
      node: this.kv,
      clock,
      limits: STREAM_DEFAULTS,
      ownAddress: () => address,
      onBug,
      watchMetrics: { watchesRefused: 0 },
      instances: member.instances,
      admin: driver,
      founding: member.founding,
    });
    this.methods = methodsOf(services);
    this.local = new EmbeddedClient(this.kv);
    const { timeoutMs } = CONNECT_DEFAULTS;
    const connectPeers = () => this.#connectPeers(setup);
    const parts = { node: this.kv, clock, timeoutMs, connectPeers };
    this.client = new ForwardingClient(parts);
  }

  #connectPeers(setup: MemberProgramSetup) {
    const { clock, random } = setup;
    const openChannel = channelsOf(setup);
    const ports = withinCluster({ openChannel, clock, random }, this.kv.status().clusterId);
    const transport = new NodeConnections(CONNECT_DEFAULTS, ports);
    const others = (): readonly string[] => {
      const { configuration, nodeId } = this.kv.status();
      return configuration.members.filter(({ id }) => id !== nodeId).map(({ address }) => address);
    };
    return connectLazilyOver({ transport, clock, random }, others(), {}).endpointsFrom(others);
  }
}
