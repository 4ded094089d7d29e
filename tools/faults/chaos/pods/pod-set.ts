import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { cliOf, type Exit, NodeProcess } from "../../../harness/index.ts";
import type { Life } from "../chaos-cluster.ts";
import { type Host, OUTSIDE } from "../network/host.ts";
import type { NamespaceNetwork } from "../network/namespace-network.ts";
import type { NodeLocations } from "../network/network.ts";
import type { DnsServer } from "./dns-server.ts";

/** The build and environment variables that pods run with. */
export interface PodTemplate {
  /** The root of a built checkout. */
  readonly root: string;
  readonly env: (pod: number) => Readonly<Record<string, string>>;
}

export interface PodSetOptions {
  readonly network: NamespaceNetwork;
  readonly dns: DnsServer;
  /** Holds the volumes and the logs. */
  readonly folder: string;
  readonly template: PodTemplate;
  /** Called when a pod exits unexpectedly. */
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
/** The DNS search domains of a pod in the Kubernetes namespace `d-engine`. */
export const SEARCH_DOMAINS = ["d-engine.svc.cluster.local", "svc.cluster.local", "cluster.local"];
const commonEnv = { D_ENGINE__SERVER__ADMIN_LISTEN_ADDRESS: `0.0.0.0:${probePort}` };
const startTimeoutMs = 60_000;
/** The manifest's `terminationGracePeriodSeconds`. */
const graceMs = 30_000;
const enterPod = [
  'echo "$1" > /proc/sys/kernel/hostname',
  'mount --bind "$2" "$3"',
  'cd "$3"',
  'shift 3 && exec "$@"',
].join(" && ");

/**
 * Simulates a StatefulSet of `d-engine-1` to `d-engine-3`. Each pod is a process with its own host
 * name, network and volume, mounted at the same path. A new pod gets a new address in DNS, and the
 * old address goes silent.
 */
export class PodSet implements NodeLocations {
  readonly nodes = PODS;
  /** Every pod start, in order. */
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
    // Disks are not under test, and on tmpfs a new 64 MiB log is created instantly.
    execFileSync("mount", ["-t", "tmpfs", "none", this.#volumes]);
  }

  /** Sets the template for pods created from now on. */
  set template(template: PodTemplate) {
    this.#template = template;
  }

  /** The pod whose node was most recently elected. */
  get leader(): number {
    if (this.#leader === undefined) throw new Error("the cluster has no leader");
    return this.#leader.pod;
  }

  addressOf(pod: Host): string {
    return `d-engine-${pod}.d-engine:${port}`;
  }

  listenAddressOf(): string {
    return `0.0.0.0:${port}`;
  }

  /** Clients run in the pods' network, but outside any pod. */
  commandPrefix(): readonly string[] {
    return [];
  }

  joined(): void {
    // The namespace already determines a process's host.
  }

  left(): void {
    // The namespace already determines a process's host.
  }

  /** Creates the pod with a new address and its predecessor's volume. */
  create(pod: number): void {
    const { network, dns } = this.#options;
    this.#lastHost += 1;
    const [address] = network.addressOf(this.#lastHost).split(":");
    dns.records.set(nameOf(pod), address!);
    this.#launch(pod, this.#lastHost);
  }

  /** Resolves once the pod's node listens. Rejects on exit or timeout. */
  async listening(pod: number): Promise<void> {
    await this.#pod(pod).process.waitForEvent("listening", startTimeoutMs);
  }

  /**
   * Resolves once the pod passes its readiness probe, at which point Kubernetes would move on to
   * the next pod.
   */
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

  /** Deletes the pod as Kubernetes does: sends SIGTERM, then removes its address after it exits. */
  async delete(pod: number): Promise<void> {
    const { network, dns, onUnexpectedEnd } = this.#options;
    const { host, process } = this.#pod(pod);
    const { status: code, signal } = await this.#end(process, "SIGTERM");
    if (code !== 0) {
      onUnexpectedEnd(`pod ${pod} exited with ${signal ?? code} after SIGTERM:\n${process.output}`);
    }
    await network.unplug(host);
    dns.records.delete(nameOf(pod));
    this.#pods.delete(pod);
  }

  /** Wipes the volume of a deleted pod. */
  emptyVolume(pod: number): void {
    rmSync(this.#volume(pod), { recursive: true, force: true });
  }

  /** Kills the pod's process and restarts it at the same address. */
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
    if (found === undefined) throw new Error(`pod ${pod} does not exist`);
    return found;
  }

  async #end(process: NodeProcess, signal: NodeJS.Signals): Promise<Exit> {
    this.#ending.add(process);
    process.signal(signal);
    return await process.exitWithin(graceMs);
  }

  #launch(pod: number, host: Host): void {
    const { network, folder, onUnexpectedEnd } = this.#options;
    const { root, env } = this.#template;
    const volume = this.#volume(pod);
    mkdirSync(volume, { recursive: true });
    this.lives.push({ node: pod, startedNs: process.hrtime.bigint() });
    const variables = Object.entries({ ...commonEnv, ...env(pod) }).map(
      ([name, value]) => `${name}=${value}`,
    );
    const place = [`d-engine-${pod}`, volume, this.#mountPoint];
    const enter = ["unshare", "--uts", "sh", "-c", enterPod, "pod", ...place, "env", ...variables];
    const started = NodeProcess.start([], {
      cli: cliOf(root),
      prefix: [...network.commandPrefix(host), ...enter],
      logFile: join(folder, `d-engine-${pod}.log`),
      onLog: (message) => this.#onLog(pod, message),
    });
    this.#pods.set(pod, { host, process: started });
    void started.exited.then(({ status: code, signal }) => {
      if (this.#ending.has(started)) return;
      onUnexpectedEnd(
        `pod ${pod} exited unexpectedly with ${signal ?? `code ${code}`}:\n${started.output}`,
      );
    });
  }

  #onLog(pod: number, message: string): void {
    const term = Number(/^leader in term (\d+)/.exec(message)?.[1] ?? 0);
    if (term <= (this.#leader?.term ?? 0)) return;
    this.#leader = { pod, term };
  }
}

function nameOf(pod: number): string {
  return `d-engine-${pod}.d-engine.${SEARCH_DOMAINS[0]}`;
}
