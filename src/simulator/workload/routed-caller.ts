import { isEngineError } from "../../base/errors.ts";
import { connectLazilyOver } from "../../client/remote/connect.ts";
import type { RemoteClient } from "../../client/remote/remote-client.ts";
import { SimulatedTransport } from "../client/simulated-transport.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Prng } from "../prng.ts";
import { WorldClock } from "../world/world-clock.ts";
import type { Answer, Call, Caller, Request } from "./call.ts";
import { answerOf, perform } from "./perform.ts";

/** Share of the clients that are behind a proxy, and so replace their operation streams often. */
const proxyChance = 0.3;

/**
 * Runs the production remote client over simulated connections, including its leader discovery,
 * retries and reporting of unknown outcomes.
 */
export class RoutedCaller implements Caller {
  readonly #cluster: Cluster;
  readonly #transport: SimulatedTransport;
  readonly #client: RemoteClient;
  #knowsMembers = false;

  /** `place` is the node whose machine the client shares, or 0 for none. */
  constructor(cluster: Cluster, name: string, place: number, random: Prng) {
    this.#cluster = cluster;
    const isProxied = random.chance(proxyChance);
    this.#transport = new SimulatedTransport({ cluster, name, place, random, isProxied });
    const clock = new WorldClock(cluster.world);
    const ports = { transport: this.#transport, clock, random };
    const { timeoutMs } = cluster.plan.workload;
    this.#client = connectLazilyOver(ports, cluster.endpoints, { timeoutMs });
  }

  async call(request: Request): Promise<Call> {
    const { world, coverage } = this.#cluster;
    const callMs = world.nowMs;
    const answer = await this.#perform(request);
    const { lastAnswerer } = this.#transport;
    coverage.add(coverageOf[answer.status]);
    if (answer.status === "ok") this.#learnMembers();
    const node = `${lastAnswerer?.id ?? 0}.${lastAnswerer?.incarnation ?? 0}`;
    return { answer, node, nodeId: lastAnswerer?.id ?? 0, callMs, endMs: world.nowMs };
  }

  /** Fetches the members once, as `connect` would. The client keeps them current after that. */
  #learnMembers(): void {
    if (this.#knowsMembers) return;
    this.#knowsMembers = true;
    this.#client.clusterView().catch(() => {
      this.#knowsMembers = false;
    });
  }

  async #perform(request: Request): Promise<Answer> {
    try {
      return await perform(this.#client, request, this.#cluster.plan.workload);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      return answerOf(error, request.op);
    }
  }
}

const coverageOf = {
  ok: "routed call answered",
  fail: "routed call refused",
  unknown: "routed call unknown",
} as const;
