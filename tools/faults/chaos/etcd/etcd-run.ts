import { setTimeout as pause } from "node:timers/promises";
import type { Prng } from "../../../harness/index.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import type { RecordedOperation } from "../clients/recorded-operation.ts";
import { WatchChecker } from "../coordination/check-watches.ts";
import type { Sighting } from "../coordination/sighting.ts";
import type { Demand } from "../membership/membership-run.ts";
import type { NodeLocations } from "../network/network.ts";
import { EtcdClient } from "./etcd-client.ts";
import { EtcdWatcher } from "./etcd-watcher.ts";
import { MemberCalls } from "./member-calls.ts";
import { WrittenValues } from "./written-values.ts";

export interface EtcdRunOptions {
  readonly cluster: ChaosCluster;
  readonly network: NodeLocations;
  readonly random: Prng;
  readonly startNs: bigint;
  readonly electionTimeoutMs: number;
  readonly record: (operation: RecordedOperation) => void;
}

/** Activity counts of the etcd clients. */
export interface EtcdCounts {
  readonly answered: number;
  readonly events: number;
}

/** The prefix of the clients' names, and so of the values that they write. */
const clientPrefix = "etcd-client-";
const clients = 4;
const watchers = 3;
const thinkMsMax = 20;
const retryMs = 30;
const leastPerMinute = { answered: 100, events: 100 } as const;

/**
 * Runs etcd clients against all members for the length of a run. They share keys with the native
 * clients, so their operations join the same history. Their watches are compared with each other.
 */
export class EtcdRun {
  readonly #options: EtcdRunOptions;
  readonly #watches = new WatchChecker();
  readonly #written = new WrittenValues((value) => value.startsWith(clientPrefix));
  readonly #problems: string[] = [];
  readonly #stop = new AbortController();
  readonly #activities: readonly Promise<void>[];
  #answered = 0;

  constructor(options: EtcdRunOptions) {
    this.#options = options;
    this.#activities = [
      ...Array.from({ length: clients }, (_, at) => this.#write(`${clientPrefix}${at + 1}`)),
      ...Array.from({ length: watchers }, (_, at) => this.#watch(`etcd-watch-${at + 1}`)),
    ];
  }

  get counts(): EtcdCounts {
    return { answered: this.#answered, events: this.#watches.events };
  }

  /** Stops all clients and resolves with the violations that their watches revealed. */
  async stop(): Promise<string[]> {
    this.#stop.abort();
    await Promise.all(this.#activities);
    return [...this.#problems, ...this.#watches.verdict(), ...this.#written.verdict()];
  }

  /** Requires a minimum of activity, because an idle run proves nothing. */
  demand(demand: Demand, seconds: number): void {
    const { answered, events } = this.counts;
    const least = (perMinute: number): number => Math.floor((perMinute * seconds) / 60);
    demand("responses to etcd clients", answered, least(leastPerMinute.answered));
    demand("events delivered to etcd clients", events, least(leastPerMinute.events));
  }

  async #write(name: string): Promise<void> {
    const { random, startNs, electionTimeoutMs } = this.#options;
    const own = random.split(name);
    const record = (operation: RecordedOperation): void => {
      this.#options.record(operation);
      this.#written.ended(operation);
    };
    const nowNs = (): number => Number(process.hrtime.bigint() - startNs);
    const client = new EtcdClient({ name, random: own, nowNs, electionTimeoutMs, record });
    await this.#atMembers(own, async (node, member) => {
      while (!this.#stop.signal.aborted && (await client.once(node, member))) {
        this.#answered += 1;
        await pause(own.uniform(0, thinkMsMax));
      }
    });
  }

  async #watch(name: string): Promise<void> {
    const watcher = new EtcdWatcher(name, (sighting) => this.#saw(sighting));
    const { signal } = this.#stop;
    await this.#atMembers(this.#options.random.split(name), (_, member) => {
      return watcher.follow(member, signal);
    });
    watcher.ended();
  }

  /** Runs `work` against a random member, and switches members whenever it returns. */
  async #atMembers(
    random: Prng,
    work: (node: string, member: MemberCalls) => Promise<void>,
  ): Promise<void> {
    const { cluster, network } = this.#options;
    while (!this.#stop.signal.aborted) {
      const node = random.pick(cluster.nodes);
      const member = new MemberCalls(network.addressOf(node));
      await work(String(node), member);
      member.close();
      await pause(retryMs);
    }
  }

  #saw(sighting: Sighting): void {
    if (sighting.kind === "watch began") this.#watches.began(sighting);
    else if (sighting.kind === "watch ended") this.#watches.ended(sighting);
    else if (sighting.kind === "problem") this.#problems.push(`${sighting.who} ${sighting.what}`);
    else if (sighting.kind === "batch") {
      this.#watches.batch(sighting);
      this.#written.seen(sighting);
    }
  }
}
