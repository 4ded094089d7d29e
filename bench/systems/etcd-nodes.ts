import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Etcd3 } from "etcd3";
import { freeAddresses, Program } from "../../tools/harness/index.ts";
import type { SystemOptions } from "./system.ts";

/** etcd reads all keys when it starts. */
const readyTimeoutMs = 180_000;
const pollMs = 10;
const stopTimeoutMs = 10_000;

/** Returns etcd's version, such as `3.4.23`. Throws if etcd is not installed. */
export function etcdVersion(): string {
  const { stdout, error } = spawnSync("etcd", ["--version"], { encoding: "utf8" });
  const version = /etcd Version: (\S+)/.exec(stdout ?? "")?.[1];
  if (version === undefined) {
    throw new Error(`cannot run etcd (Debian: apt-get install etcd-server): ${error?.message}`);
  }
  return version;
}

interface EtcdNode {
  /** `host:port` for clients. */
  readonly endpoint: string;
  readonly pid: number;
}

/** A cluster of etcd processes with default settings, which sync every write. */
export class EtcdNodes implements AsyncDisposable {
  /** The leader at startup. */
  readonly leader: EtcdNode;
  readonly #nodes: readonly Program[];

  private constructor(nodes: readonly Program[], leader: EtcdNode) {
    this.#nodes = nodes;
    this.leader = leader;
  }

  /** Starts the nodes with their data under `folder`, and waits for a leader. */
  static async start(
    options: Pick<SystemOptions, "folder" | "nodes">,
    flags: readonly string[] = [],
  ): Promise<EtcdNodes> {
    const endpoints = await freeAddresses(options.nodes);
    const nodes = startNodes(options.folder, endpoints, await freeAddresses(options.nodes), flags);
    try {
      const endpoint = await leaderOf(endpoints);
      const { pid = 0 } = nodes[endpoints.indexOf(endpoint)] ?? {};
      return new EtcdNodes(nodes, { endpoint, pid });
    } catch (error) {
      for (const node of nodes) node.signal("SIGKILL");
      throw error;
    }
  }

  get pids(): readonly number[] {
    return this.#nodes.map(({ pid }) => pid);
  }

  kill(): void {
    for (const node of this.#nodes) node.signal("SIGKILL");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map(stop));
  }
}

function startNodes(
  folder: string,
  endpoints: readonly string[],
  peers: readonly string[],
  flags: readonly string[],
): Program[] {
  const cluster = peers.map((peer, at) => `node-${at + 1}=http://${peer}`).join(",");
  return peers.map((peer, at) => {
    const client = `http://${endpoints[at]}`;
    const args = ["--name", `node-${at + 1}`, "--initial-cluster", cluster];
    args.push("--data-dir", join(folder, `node-${at + 1}`), "--log-level", "error");
    args.push("--listen-peer-urls", `http://${peer}`);
    args.push("--initial-advertise-peer-urls", `http://${peer}`);
    args.push("--listen-client-urls", client, "--advertise-client-urls", client);
    return new Program(["etcd", ...args, ...flags]);
  });
}

function stop(node: Program): Promise<unknown> {
  node.signal("SIGTERM");
  return node.exitWithin(stopTimeoutMs);
}

/** Waits for a leader and returns its endpoint. */
async function leaderOf(endpoints: readonly string[]): Promise<string> {
  const untilMs = performance.now() + readyTimeoutMs;
  let last: unknown;
  while (performance.now() < untilMs) {
    for (const endpoint of endpoints) {
      const client = new Etcd3({ hosts: endpoint, dialTimeout: 1_000 });
      try {
        const { leader, header } = await client.maintenance.status();
        if (leader !== "0" && leader === header.member_id) return endpoint;
      } catch (error) {
        last = error;
      } finally {
        client.close();
      }
    }
    await delay(pollMs);
  }
  throw new Error(`etcd elected no leader within ${readyTimeoutMs} ms`, { cause: last });
}
