import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Life } from "../chaos-cluster.js";
import { type Host, OUTSIDE } from "../network/host.js";
import type { NamespaceNetwork } from "../network/namespace-network.js";
import type { NodePlaces } from "../network/network.js";
import { type NodeExit, NodeProcess } from "../node-process.js";
import type { DnsServer } from "./dns-server.js";

/** What pods run, and the variables of their environment: one for all, or what a manifest fills in. */
export interface PodTemplate {
  /** The root of a checkout whose command line is built. */
  readonly root: string;
  readonly env: (pod: number) => Readonly<Record<string, string>>;
}

export interface PodSetOptions {
  readonly network: NamespaceNetwork;
  readonly dns: DnsServer;
  /** Holds the volumes and the logs. */
  readonly folder: string;
  readonly template: PodTemplate;
  /** Told of an end that nobody asked for. */
  readonly onUnexpectedEnd: (problem: string) => void;
}

interface Pod {
  readonly host: Host;
  readonly process: NodeProcess;
}

export const PODS: readonly number[] = [1, 2, 3];
const port = 9081;
const probePort = 9091;
const probeEveryMs = 100;
const probeTimeoutMs = 2_000;
/** Behind these, pods find names, as in the namespace `d-engine` of Kubernetes. */
export const SEARCH_DOMAINS = ["d-engine.svc.cluster.local", "svc.cluster.local", "cluster.local"];
const alike = { D_ENGINE__SERVER__ADMIN_LISTEN_ADDRESS: `0.0.0.0:${probePort}` };
const startTimeoutMs = 60_000;
/** As the manifest gives them, `terminationGracePeriodSeconds`. */
const graceMs = 30_000;
const enterPod = [
  'echo "$1" > /proc/sys/kernel/hostname',
  'mount --bind "$2" "$3"',
  'cd "$3"',
  'shift 3 && exec "$@"',
].join(" && ");

/**
 * The pods of a StatefulSet, `d-engine-1` to `d-engine-3`: each is a process with a host name and a
 * network of its own, and a volume that is at the same place for all. A new pod has a new address,
 * which the DNS knows; nobody answers at the old one any more.
 */
export class PodSet implements NodePlaces {
  readonly nodes = PODS;
  /** Every start, in order. */
  readonly lives: Life[] = [];
  readonly #options: PodSetOptions;
  readonly #pods = new Map<number, Pod>();
  readonly #ending = new WeakSet<NodeProcess>();
  #template: PodTemplate;
  #lastHost: Host = OUTSIDE;
  #leader: { readonly pod: number; readonly term: number } | undefined;

  constructor(options: PodSetOptions) {
    this.#options = options;
    this.#template = options.template;
    for (const folder of [this.#mountPoint, this.#volumes]) mkdirSync(folder, { recursive: true });
    // Disks are not what is tested: in memory a new log of 64 MiB is there at once.
    execFileSync("mount", ["-t", "tmpfs", "none", this.#volumes]);
  }

  /** What pods run that are made from now on. */
  set template(template: PodTemplate) {
    this.#template = template;
  }

  /** The pod whose node was elected last. */
  get leader(): number {
    if (this.#leader === undefined) throw new Error("no node says that it leads");
    return this.#leader.pod;
  }

  addressOf(pod: Host): string {
    return `d-engine-${pod}.d-engine:${port}`;
  }

  listenAddressOf(): string {
    return `0.0.0.0:${port}`;
  }

  /** Clients are in the network of the pods, and in none of them. */
  commandPrefix(): readonly string[] {
    return [];
  }

  joined(): void {
    // A process is where its namespace is.
  }

  left(): void {
    // A process is where its namespace is.
  }

  /** Makes the pod, with a new address and the volume of the one before. */
  create(pod: number): void {
    const { network, dns } = this.#options;
    this.#lastHost += 1;
    const [address] = network.addressOf(this.#lastHost).split(":");
    dns.records.set(nameOf(pod), address!);
    this.#launch(pod, this.#lastHost);
  }

  /** Resolves when the node in this pod listens; rejects when it ended before, or is late. */
  async listening(pod: number): Promise<void> {
    await this.#pod(pod).process.told("listening", startTimeoutMs);
  }

  /** Resolves when the pod answers its readiness probe, after which Kubernetes goes on to the next one. */
  async ready(pod: number): Promise<void> {
    const { host, process } = this.#pod(pod);
    const [address] = this.#options.network.addressOf(host).split(":");
    const untilMs = performance.now() + startTimeoutMs;
    await this.listening(pod);
    for (let answer = ""; ; await pause(probeEveryMs)) {
      if (process.hasEnded || performance.now() > untilMs) {
        throw new Error(`pod ${pod} is not ready: ${answer}\n${process.output}`);
      }
      const probe = { signal: AbortSignal.timeout(probeTimeoutMs) };
      try {
        const response = await fetch(`http://${address}:${probePort}/health/ready`, probe);
        if (response.ok) return;
        answer = await response.text();
      } catch (error) {
        answer = String(error);
      }
    }
  }

  /** Ends the pod as Kubernetes does: it is asked, and its address is gone when it has ended. */
  async delete(pod: number): Promise<void> {
    const { network, dns, onUnexpectedEnd } = this.#options;
    const { host, process } = this.#pod(pod);
    const { code, signal } = await this.#end(process, "SIGTERM");
    if (code !== 0) {
      onUnexpectedEnd(`SIGTERM ended pod ${pod} with ${signal ?? code}:\n${process.output}`);
    }
    await network.unplug(host);
    dns.records.delete(nameOf(pod));
    this.#pods.delete(pod);
  }

  /** Loses what a pod that was deleted has written. */
  emptyVolume(pod: number): void {
    rmSync(this.#volume(pod), { recursive: true, force: true });
  }

  /** `kill -9` of the process in the pod, which is started again: same pod, same address. */
  async restart(pod: number): Promise<void> {
    const { host, process } = this.#pod(pod);
    await this.#end(process, "SIGKILL");
    this.#launch(pod, host);
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#pods.values()].map(({ process }) => this.#end(process, "SIGKILL")));
  }

  get #mountPoint(): string {
    return join(this.#options.folder, "volume");
  }

  get #volumes(): string {
    return join(this.#options.folder, "volumes");
  }

  #volume(pod: number): string {
    return join(this.#volumes, String(pod));
  }

  #pod(pod: number): Pod {
    const found = this.#pods.get(pod);
    if (found === undefined) throw new Error(`there is no pod ${pod} now`);
    return found;
  }

  async #end(process: NodeProcess, signal: NodeJS.Signals): Promise<NodeExit> {
    this.#ending.add(process);
    process.signal(signal);
    const late = setTimeout(() => process.signal("SIGKILL"), graceMs);
    const exit = await process.exited;
    clearTimeout(late);
    return exit;
  }

  #launch(pod: number, host: Host): void {
    const { network, folder, onUnexpectedEnd } = this.#options;
    const { root, env } = this.#template;
    const volume = this.#volume(pod);
    mkdirSync(volume, { recursive: true });
    this.lives.push({ node: pod, startedNs: process.hrtime.bigint() });
    const variables = Object.entries({ ...alike, ...env(pod) }).map(
      ([name, value]) => `${name}=${value}`,
    );
    const place = [`d-engine-${pod}`, volume, this.#mountPoint];
    const enter = ["unshare", "--uts", "sh", "-c", enterPod, "pod", ...place, "env", ...variables];
    const started = new NodeProcess({
      root,
      prefix: [...network.commandPrefix(host), ...enter],
      execArgs: [],
      args: [],
      logFile: join(folder, `d-engine-${pod}.log`),
      onLog: (message) => this.#heard(pod, message),
      onEvent: () => undefined,
    });
    this.#pods.set(pod, { host, process: started });
    void started.exited.then(({ code, signal }) => {
      if (this.#ending.has(started)) return;
      onUnexpectedEnd(
        `pod ${pod} ended by itself with ${signal ?? `code ${code}`}:\n${started.output}`,
      );
    });
  }

  #heard(pod: number, message: string): void {
    const term = Number(/^leader in term (\d+)/.exec(message)?.[1] ?? 0);
    if (term <= (this.#leader?.term ?? 0)) return;
    this.#leader = { pod, term };
  }
}

function nameOf(pod: number): string {
  return `d-engine-${pod}.d-engine.${SEARCH_DOMAINS[0]}`;
}
