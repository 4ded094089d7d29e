import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "d-engine/client";
import type { Prng } from "../../../harness/index.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import { Site } from "../clients/site.ts";
import type { Demand } from "../membership/membership-run.ts";
import { type Host, OUTSIDE } from "../network/host.ts";
import type { Network } from "../network/network.ts";
import { checkLeases } from "./check-leases.ts";
import { checkLocks } from "./check-locks.ts";
import { WatchChecker } from "./check-watches.ts";
import type { HeldLock, LeasedKey, Sighting } from "./sighting.ts";
import type { CoordinationSiteOptions } from "./site-options.ts";

export interface CoordinationOptions {
  readonly cluster: ChaosCluster;
  readonly network: Network;
  readonly random: Prng;
  readonly startNs: bigint;
  readonly note: (text: string) => void;
  /** Only keys that sort before this one are watched. Defaults to all keys. */
  readonly watchedBelow?: string;
  /** The hosts that run clients. Defaults to every node's host plus the outside host. */
  readonly hosts?: readonly Host[];
}

/** Activity counts of a run's lock holders, lease holders and watchers. */
export interface CoordinationCounts {
  readonly watches: number;
  readonly events: number;
  readonly held: number;
  readonly lost: number;
  readonly stalls: number;
  readonly leased: number;
}

const locks = ["door", "window"];
const stopTimeoutMs = 30_000;
const leastPerMinute = { held: 20, leased: 4, events: 500 } as const;
/** Longer than a holder's lease, so that a stalled holder always loses its locks. */
const stallMsMin = 3_000;
const stallMsMax = 9_000;
const stallEveryMsMax = 15_000;
const settledEveryBatches = 10_000;
const script = fileURLToPath(new URL("./site-main.ts", import.meta.url));

/** Runs locks, leases and watches on every host for the length of a run, and checks them. */
export class CoordinationRun {
  readonly #options: CoordinationOptions;
  readonly #sites: Site<Sighting>[];
  readonly #watches = new WatchChecker();
  readonly #held: HeldLock[] = [];
  readonly #leased: LeasedKey[] = [];
  readonly #problems: string[] = [];
  readonly #stop = new AbortController();
  readonly #stalling: Promise<void>;
  #stalls = 0;
  #batches = 0;

  constructor(options: CoordinationOptions) {
    this.#options = options;
    const { cluster, network } = options;
    const all = cluster.nodes.map((node) => network.addressOf(node));
    const hosts = options.hosts ?? [OUTSIDE, ...cluster.nodes];
    this.#sites = hosts.map((host) => this.#start(host, all));
    this.#stalling = this.#stall();
  }

  get counts(): CoordinationCounts {
    const { watches, events } = this.#watches;
    const lost = this.#held.filter(({ end }) => end === "lost").length;
    const leased = this.#leased.length;
    return { watches, events, held: this.#held.length, lost, stalls: this.#stalls, leased };
  }

  /** Stops all client processes and resolves with their failures. */
  async stop(): Promise<string[]> {
    this.#stop.abort();
    await this.#stalling;
    const ends = await Promise.all(this.#sites.map((site) => site.stop(stopTimeoutMs)));
    return ends.filter((problem) => problem !== undefined);
  }

  /** Returns the violations found in the clients' combined observations. */
  async verify(): Promise<string[]> {
    return [
      ...this.#problems,
      ...this.#watches.verdict(),
      ...checkLocks(this.#held),
      ...checkLeases(this.#leased),
      ...(await this.#leftOver()),
    ];
  }

  /** Requires a minimum of activity, because an idle run proves nothing. */
  demand(demand: Demand, seconds: number): void {
    const { held, leased, events, watches } = this.counts;
    const least = (perMinute: number): number => Math.floor((perMinute * seconds) / 60);
    demand("locks held", held, least(leastPerMinute.held));
    demand("leased keys seen to expire", leased, least(leastPerMinute.leased));
    demand("events delivered by watches", events, least(leastPerMinute.events));
    demand("watches", watches, this.#sites.length);
  }

  #start(host: number, all: readonly string[]): Site<Sighting> {
    const { network, random, startNs, watchedBelow } = this.#options;
    const options: CoordinationSiteOptions = {
      name: host === 0 ? "outside" : `beside-${host}`,
      endpoints: host === 0 ? all : [network.addressOf(host)],
      seed: random.uint32(),
      startNs: String(startNs),
      locks,
      watchedBelow,
    };
    return new Site({ network, host, script, options, onLine: (line) => this.#saw(line) });
  }

  #saw(sighting: Sighting): void {
    switch (sighting.kind) {
      case "watch began":
        return this.#watches.began(sighting);
      case "batch":
        this.#watches.batch(sighting);
        this.#batches += 1;
        if (this.#batches % settledEveryBatches === 0) this.#watches.settle();
        return;
      case "watch ended":
        return this.#watches.ended(sighting);
      case "held":
        this.#held.push(sighting);
        return;
      case "leased":
        this.#leased.push(sighting);
        return;
      case "problem":
        this.#problems.push(`${sighting.who}: ${sighting.what}`);
    }
  }

  /** Freezes whole processes for longer than their leases, so that their locks change hands. */
  async #stall(): Promise<void> {
    const { random, note } = this.#options;
    const { signal } = this.#stop;
    const between = (ms: number): Promise<void> =>
      pause(ms, undefined, { signal }).catch(() => undefined);
    while (!signal.aborted) {
      await between(random.uniform(0, stallEveryMsMax));
      if (signal.aborted) return;
      const at = random.between(0, this.#sites.length - 1);
      const stallMs = random.between(stallMsMin, stallMsMax);
      note(`SIGSTOP to client process ${at} for ${stallMs} ms`);
      if (!this.#sites[at]!.signal("SIGSTOP")) continue;
      this.#stalls += 1;
      await between(stallMs);
      this.#sites[at]!.signal("SIGCONT");
    }
  }

  /** Checks that no lease survives its TTL plus one second once the clients have stopped. */
  async #leftOver(): Promise<string[]> {
    const { cluster, network } = this.#options;
    const endpoints = cluster.nodes.map((node) => network.addressOf(node));
    await using client = await connect(endpoints, { timeoutMs: stopTimeoutMs });
    const lastMs = performance.now() + longestLeaseMs + 1_000;
    for (;;) {
      const isLast = performance.now() >= lastMs;
      const ids = await client.leases({ consistency: "linearizable" });
      if (ids.length === 0) return [];
      if (isLast) return [`leases ${ids} still exist after all their holders have exited`];
      await pause(leftOverPollMs);
    }
  }
}

/** The longest TTL that any lock holder or lease holder uses. */
const longestLeaseMs = 15_000;
const leftOverPollMs = 250;
