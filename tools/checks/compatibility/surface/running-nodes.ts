import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cliOf, freeAddresses, NodeProcess } from "../../../harness/index.ts";

interface RunningNode {
  readonly process: NodeProcess;
  readonly listen: string;
  /** Address of the admin port. */
  readonly admin: string;
  readonly dataDir: string;
  /** Everything that the node printed on stdout. */
  readonly out: string;
  readonly log: string;
}

const pollMs = 50;
const startMs = 60_000;

/**
 * Nodes of a checkout, started through the CLI. Two by default, because a single node never waits
 * for a leader and has no peer metrics.
 */
export class RunningNodes {
  readonly folder = mkdtempSync(join(tmpdir(), "surface-"));
  readonly #nodes: RunningNode[] = [];
  #leader: RunningNode | undefined;

  /** `FOLDER` in a flag is replaced with `folder`. */
  static async start(
    root: string,
    count = 2,
    flags: readonly string[] = [],
  ): Promise<RunningNodes> {
    const running = new RunningNodes();
    const addresses = await freeAddresses(2 * count);
    const listens = addresses.slice(0, count);
    const members = listens.map((listen, at) => `${at + 1}=${listen}`).join(",");
    for (const [at, listen] of listens.entries()) {
      running.#start(root, at + 1, listen, addresses[count + at]!, [
        "--initial-cluster",
        members,
        ...flags.map((flag) => flag.replace("FOLDER", running.folder)),
      ]);
    }
    try {
      await running.#waitForLeader();
      return running;
    } catch (error) {
      await running.close();
      throw error;
    }
  }

  get endpoints(): string {
    return this.#nodes.map(({ listen }) => listen).join(",");
  }

  get leader(): RunningNode {
    if (this.#leader === undefined) throw new Error("no leader was elected");
    return this.#leader;
  }

  get follower(): RunningNode {
    return this.#nodes.find((node) => node !== this.#leader)!;
  }

  /** Returns the leader's term, or `undefined` if it has lost leadership. */
  async termOfLeader(): Promise<number | undefined> {
    const response = await fetch(`http://${this.leader.admin}/primary`);
    const { term } = (await response.json()) as { readonly term: number };
    return response.status === 200 ? term : undefined;
  }

  /** Stops the nodes with SIGTERM. Their output stays readable. Idempotent. */
  async close(): Promise<void> {
    await Promise.all(this.#nodes.map(({ process }) => process.kill("SIGTERM")));
    rmSync(this.folder, { recursive: true, force: true });
  }

  #start(root: string, id: number, listen: string, admin: string, flags: readonly string[]): void {
    const dataDir = join(this.folder, String(id));
    const args = ["--node-id", String(id), "--data-dir", dataDir, ...flags];
    args.push("--admin-listen", admin, "--console", "full", "--segment-bytes", "4194304");
    const node = NodeProcess.start(args, { cli: cliOf(root), env: { PATH: process.env.PATH } });
    this.#nodes.push({
      ...{ process: node, listen, admin, dataDir },
      get out() {
        return node.stdout;
      },
      get log() {
        return node.stderr;
      },
    });
  }

  async #waitForLeader(): Promise<void> {
    const deadline = performance.now() + startMs;
    await Promise.all(this.#nodes.map(({ process }) => process.ready(startMs)));
    while (performance.now() < deadline) {
      this.#leader = await this.#findLeader();
      if (this.#leader !== undefined) return;
      await new Promise((resolve) => setTimeout(resolve, pollMs));
    }
    throw new Error(
      `no leader within ${startMs} ms:\n${this.#nodes.map(({ log }) => log).join("")}`,
    );
  }

  async #findLeader(): Promise<RunningNode | undefined> {
    for (const node of this.#nodes) {
      if ((await fetch(`http://${node.admin}/primary`)).status === 200) return node;
    }
    return undefined;
  }
}
