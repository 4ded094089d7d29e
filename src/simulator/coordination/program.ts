import { isEngineError } from "../../base/errors.ts";
import { connectLazilyOver } from "../../client/remote/connect.ts";
import type { RemoteClient } from "../../client/remote/remote-client.ts";
import { SimulatedTransport } from "../client/simulated-transport.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Prng } from "../prng.ts";
import { WorldClock } from "../world/world-clock.ts";
import type { Observations } from "./observations.ts";

/** The prefix of all keys that programs write. The basic key-value clients use other keys. */
export const PROGRAM_PREFIX = "p/";
const keysMax = 6;

/** The state shared by one program's writers and watchers. */
export class Program {
  readonly name: string;
  readonly cluster: Cluster;
  readonly random: Prng;
  readonly client: RemoteClient;
  readonly seen: Observations;
  /** The node whose machine and partitions the program shares, or 0 for none. */
  readonly place: number;
  readonly #stop = new AbortController();
  readonly #end = new AbortController();
  #attempts = 0;
  #calls = 0;

  constructor(cluster: Cluster, name: string, random: Prng, seen: Observations) {
    this.cluster = cluster;
    this.name = name;
    this.random = random;
    this.seen = seen;
    this.place = random.chance(0.5) ? random.pick(cluster.nodes).id : 0;
    const ports = { clock: new WorldClock(cluster.world), random: random.split("client") };
    const transport = new SimulatedTransport({
      cluster,
      name,
      place: this.place,
      random: ports.random,
    });
    const { timeoutMs } = cluster.plan.workload;
    this.client = connectLazilyOver({ transport, ...ports }, cluster.endpoints, { timeoutMs });
  }

  /** Whether a call is in flight. */
  get isBusy(): boolean {
    return this.#calls > 0;
  }

  get stopped(): AbortSignal {
    return this.#stop.signal;
  }

  /** Aborts when the watches should end, which is after `stopped`. */
  get ended(): AbortSignal {
    return this.#end.signal;
  }

  get nowMs(): number {
    return this.cluster.world.nowMs;
  }

  /** Stops reads and writes. Watches continue. */
  stop(): void {
    this.#stop.abort(new Error("the program was stopped"));
  }

  end(): void {
    this.stop();
    this.#end.abort(new Error("the program was ended"));
  }

  key(): string {
    return `${PROGRAM_PREFIX}${this.random.between(1, keysMax)}`;
  }

  /** Returns a globally unique value. */
  attempt(): string {
    this.#attempts += 1;
    return `${this.name}.${this.#attempts}`;
  }

  /** Runs a call and resolves with its outcome. Rejects only on an unexpected error. */
  async call<T>(make: () => Promise<T>): Promise<Ended<T>> {
    this.#calls += 1;
    const callMs = this.nowMs;
    const knownRevision = this.seen.acknowledged;
    try {
      const value = await make();
      return { status: "ok", value, callMs, endMs: this.nowMs, knownRevision };
    } catch (error) {
      if (!isEngineError(error)) throw error;
      const status = error.outcome === "unknown" ? "unknown" : "fail";
      const { code, oldestRevision } = error;
      return { status, code, oldestRevision, callMs, endMs: this.nowMs, knownRevision };
    } finally {
      this.#calls -= 1;
    }
  }

  async think(): Promise<void> {
    const { thinkMs } = this.cluster.plan.coordination!;
    await this.cluster.world.sleep(this.random.exponential(thinkMs));
  }
}

/** A call's outcome and timing. */
export type Ended<T> = {
  readonly callMs: number;
  readonly endMs: number;
  /** The highest acknowledged revision when the call began. */
  readonly knownRevision: number;
} & (
  | { readonly status: "ok"; readonly value: T }
  | {
      readonly status: "fail" | "unknown";
      readonly code: string;
      readonly oldestRevision: number | undefined;
    }
);
