import { assertNever } from "../../base/invariant.ts";
import { CONNECT_DEFAULTS } from "../../client/connections/connect-options.ts";
import { withinCluster } from "../../client/connections/known-cluster.ts";
import { NodeConnections } from "../../client/connections/node-connections.ts";
import type {
  TransportAnswer,
  TransportCallOptions,
  TransportMethod,
  TransportRequest,
  TransportRequestOf,
} from "../../client/protocol/client-transport.ts";
import { decodeKvQuery } from "../../wire/codec/kv-query-decoder.ts";
import { decodeWriteCommand } from "../../wire/codec/write-command-decoder.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { CLUSTER_ID } from "../cluster/node-outside.ts";
import type { Prng } from "../prng.ts";
import type { ClusterPlan } from "../swarm/plan.ts";
import type { Process } from "../world/process.ts";
import { WorldClock } from "../world/world-clock.ts";
import { standaloneClient } from "./client-place.ts";
import { SimulatedChannel } from "./simulated-channel.ts";
import { SIMULATED_PROXY_LIMITS, SimulatedProxy } from "./simulated-proxy.ts";

export interface SimulatedTransportSetup {
  readonly cluster: Cluster<ClusterPlan>;
  readonly name: string;
  /** The node whose machine and network links the client shares, or 0 for none. */
  readonly place: number;
  readonly random: Prng;
  /** The cluster id that the client expects. @defaultValue the cluster under test */
  readonly clusterId?: string;
  /** Whether the client reaches the nodes through a proxy with small limits. @defaultValue false */
  readonly isProxied?: boolean;
}

/** The share of clients that use operation streams. The rest make one call per operation. */
const sessionChance = 0.8;

/** The production client connections and node services, joined by simulated channels. */
export class SimulatedTransport extends NodeConnections {
  readonly #setup: SimulatedTransportSetup;
  readonly #last: { process: Process | undefined };

  constructor(setup: SimulatedTransportSetup) {
    const { cluster, name, place, random } = setup;
    const { world, network, witness } = cluster;
    const last: { process: Process | undefined } = { process: undefined };
    const channel = {
      ...{ world, network, random },
      place: standaloneClient(world, name, place),
      onBug: (error: unknown) => witness.report("client", String(error)),
      onHeard: (process: Process) => {
        last.process = process;
      },
    };
    const nodeAt = (address: string) => cluster.nodeAt(address);
    const clock = new WorldClock(world);
    const direct = (address: string) => new SimulatedChannel(address, nodeAt, channel);
    const proxied = (address: string) => new SimulatedProxy(direct(address), clock, random);
    const ports = setup.isProxied
      ? { clock, random, openChannel: proxied, requestLimits: SIMULATED_PROXY_LIMITS }
      : { clock, random, openChannel: direct };
    const { clusterId = cluster.plan.addressesMove === true ? CLUSTER_ID : undefined } = setup;
    super(
      { ...CONNECT_DEFAULTS, session: setup.isProxied === true || random.chance(sessionChance) },
      withinCluster(ports, clusterId),
    );
    this.#last = last;
    this.#setup = setup;
  }

  /** Makes the call and records it in the trace. */
  override async call<Method extends TransportMethod>(
    address: string,
    request: TransportRequestOf<Method>,
    options: TransportCallOptions,
  ): Promise<TransportAnswer<Method>> {
    const answer = await super.call<Method>(address, request, options);
    const { cluster, name } = this.#setup;
    const outcome = answer.kind === "answered" ? "answered" : answer.failure.kind;
    const node = cluster.nodes.find((each) => each.address === address)?.id ?? 0;
    cluster.world.note(`${name} ${request.kind} ${outcome}`, node, 0, () =>
      describeRequest(request),
    );
    return answer;
  }

  /** Connects only on demand, because idle connections add events without testing anything. */
  override retain(): void {
    return;
  }

  /** The node and incarnation that responded last. */
  get lastAnswerer(): { readonly id: number; readonly incarnation: number } | undefined {
    const { process } = this.#last;
    return process && { id: process.nodeId, incarnation: process.incarnation };
  }
}

/** Formats a request for the trace. */
function describeRequest(request: TransportRequest): string {
  switch (request.kind) {
    case "write": {
      const command = decodeWriteCommand(request.command);
      return JSON.stringify(command, (_name, value: unknown) =>
        value instanceof Uint8Array ? textOf(value) : value,
      );
    }
    case "read":
      return `${request.keys.map(textOf).join(", ")} ${request.consistency ?? ""}`;
    case "scan":
      return `${textOf(request.prefix)}* ${request.consistency ?? ""}`;
    case "query":
      return `${decodeKvQuery(request.query).kind} ${request.consistency ?? ""}`;
    case "metadata":
      return "";
    default:
      return assertNever(request);
  }
}

const shownBytes = 60;

/** Shows printable ASCII, and replaces other bytes with dots. */
function textOf(bytes: Uint8Array): string {
  const shown = Array.from(bytes.subarray(0, shownBytes), (byte) =>
    byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".",
  ).join("");
  return bytes.length > shownBytes ? `${shown}… (${bytes.length} bytes)` : shown;
}
