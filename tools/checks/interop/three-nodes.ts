import { join } from "node:path";
import { connect } from "../../../src/client/index.ts";
import { cliOf, freeAddresses, NodeProcess } from "../../harness/index.ts";

const readyTimeoutMs = 60_000;
const stopTimeoutMs = 15_000;
/** Long, so that leadership stays stable while other tests load the machine. */
const electionTimeoutMs = 3_000;

interface RunningNode {
  readonly address: string;
  readonly process: NodeProcess;
}

/** A three-node cluster, each node a process started through the CLI. */
export class ThreeNodes implements AsyncDisposable {
  readonly #nodes: readonly RunningNode[];

  private constructor(nodes: readonly RunningNode[]) {
    this.#nodes = nodes;
  }

  /**
   * Starts the nodes with their data in `folder`, and resolves once all know a leader. After a
   * minute, stops them and rejects with their output.
   *
   * @param root a built checkout
   * @param flags extra flags for every node
   */
  static async start(
    root: string,
    folder: string,
    flags: readonly string[] = [],
  ): Promise<ThreeNodes> {
    const addresses = await freeAddresses(3);
    const cluster = addresses.map((address, at) => `${at + 1}=${address}`).join(",");
    const nodes = addresses.map((address, at) => {
      const args = ["--initial-cluster", cluster, "--election-timeout-ms", `${electionTimeoutMs}`];
      args.push("--node-id", String(at + 1), "--data-dir", join(folder, String(at + 1)), ...flags);
      return { address, process: NodeProcess.start(args, { cli: cliOf(root) }) };
    });
    const started = new ThreeNodes(nodes);
    try {
      await Promise.all(nodes.map(({ process }) => process.ready(readyTimeoutMs)));
    } catch (cause) {
      await started.stop();
      throw new Error(`the cluster did not start:\n${started.output}`, { cause });
    }
    return started;
  }

  /** The most recent lines that the nodes printed. */
  get output(): string {
    return this.#nodes.map(({ address, process }) => `${address}:\n${process.output}`).join("\n");
  }

  /** `host:port` of each running node. */
  get addresses(): readonly string[] {
    return this.#running.map(({ address }) => address);
  }

  /** Returns the running nodes' addresses with the leader last, to force a redirect. */
  async followersFirst(): Promise<readonly string[]> {
    const leader = await this.#leaderAddress();
    return [...this.addresses.filter((address) => address !== leader), leader];
  }

  /** Kills the leader with SIGKILL and waits for it to exit. */
  async killLeader(): Promise<void> {
    const leader = await this.#leaderAddress();
    const node = this.#running.find(({ address }) => address === leader);
    await node?.process.kill("SIGKILL");
  }

  /** Stops all running nodes. */
  async stop(): Promise<void> {
    const running = this.#running;
    for (const { process } of running) process.signal("SIGTERM");
    await Promise.all(running.map(({ process }) => process.exitWithin(stopTimeoutMs)));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  get #running(): readonly RunningNode[] {
    return this.#nodes.filter(({ process }) => !process.hasEnded);
  }

  /** `connect` waits until a leader is ready to serve. */
  async #leaderAddress(): Promise<string> {
    await using client = await connect(this.addresses, { readyTimeoutMs });
    const leaderId = await client.getLeaderId();
    const leader = (await client.listMembers()).find(({ id }) => id === leaderId);
    if (leader === undefined) throw new Error(`leader ${leaderId} is not in the member list`);
    return leader.address;
  }
}
