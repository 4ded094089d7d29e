import { isEngineError } from "../../base/errors.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { MemberProgram } from "../cluster/member-program.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { Prng } from "../prng.ts";
import type { Answer, Call, Caller, Request } from "./call.ts";
import { answerOf, perform } from "./perform.ts";

export interface EmbeddedCallerOptions {
  /** Whether the node forwards leader-only calls. @defaultValue false (the caller follows hints) */
  readonly forwards?: boolean;
  /** The node to try first, or 0 for any. */
  readonly leader?: number | undefined;
  /** @defaultValue the plan's timeout */
  readonly timeoutMs?: number;
  /** @defaultValue the plan's padding */
  readonly paddingBytes?: number;
}

/** Makes calls through a node's embedded client. */
export class EmbeddedCaller implements Caller {
  readonly #cluster: Cluster;
  readonly #random: Prng;
  readonly #forwards: boolean;
  readonly #bounds: Parameters<typeof perform>[2];
  #leader: number;

  constructor(cluster: Cluster, random: Prng, options: EmbeddedCallerOptions = {}) {
    const { workload } = cluster.plan;
    const { paddingBytes = workload.paddingBytes, timeoutMs = workload.timeoutMs } = options;
    this.#cluster = cluster;
    this.#random = random;
    this.#forwards = options.forwards ?? false;
    this.#bounds = { paddingBytes, timeoutMs };
    this.#leader = options.leader ?? 0;
  }

  async call(request: Request): Promise<Call | undefined> {
    const { world } = this.#cluster;
    const node = this.#choose(request);
    const { process, program } = node;
    if (process === undefined || program === undefined) {
      this.#leader = 0;
      return undefined;
    }
    const callMs = world.nowMs;
    const answer = await new Promise<Answer>((resolve) => {
      process.whenEnded(() => resolve({ status: "unknown" }));
      process.enter(() => {
        this.#perform(program, request).then(resolve);
      });
    });
    if (answer.status === "ok" && request.op !== "get") this.#leader = node.id;
    // If the handler stalled, the call ended when the stall did.
    const endMs = process.alive ? process.nowMs : world.nowMs;
    const name = `${node.id}.${process.incarnation}`;
    return { answer, node: name, nodeId: node.id, callMs, endMs };
  }

  #choose({ op, consistency }: Request): SimulatedNode {
    const nodes = this.#cluster.nodes.filter(({ isEnrolled }) => isEnrolled);
    const anywhere = op === "get" && (consistency === "eventual" || this.#random.chance(0.4));
    if (this.#forwards || anywhere || this.#leader === 0) return this.#random.pick(nodes);
    return this.#cluster.node(this.#leader);
  }

  async #perform({ local, client }: MemberProgram, request: Request): Promise<Answer> {
    try {
      return await perform(this.#forwards ? client : local, request, this.#bounds);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      const answer = answerOf(error, request.op);
      if (answer.status === "fail") this.#leader = error.leader?.leaderId ?? 0;
      return answer;
    }
  }
}
