import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../../../packages/server/test/free-port.js";

interface RunningNode {
  readonly child: ChildProcess;
  readonly listen: string;
  /** Address of the admin port. */
  readonly admin: string;
  readonly dataDir: string;
  /** Everything that the node printed on stdout. */
  out: string;
  log: string;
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
    const addresses: string[] = [];
    while (addresses.length < 2 * count) addresses.push(`127.0.0.1:${await freePort()}`);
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
    const ended = this.#nodes.map(async ({ child }) => {
      if (child.exitCode !== null || child.signalCode !== null) return;
      child.kill("SIGTERM");
      await once(child, "close");
    });
    await Promise.all(ended);
    rmSync(this.folder, { recursive: true, force: true });
  }

  #start(root: string, id: number, listen: string, admin: string, flags: readonly string[]): void {
    const program = join(root, "packages", "d-engine", "bin", "d-engine.js");
    const args = ["start", "--json", "--log-level", "info", "--node-id", String(id)];
    const dataDir = join(this.folder, String(id));
    args.push("--data-dir", dataDir, ...flags);
    args.push("--admin-listen", admin, "--console", "full", "--segment-bytes", "4194304");
    const child = spawn(process.execPath, [program, ...args], {
      stdio: ["ignore", "pipe", "pipe"],
      env: { PATH: process.env.PATH },
    });
    const node: RunningNode = { child, listen, admin, dataDir, out: "", log: "" };
    child.stdout.on("data", (piece) => {
      node.out += String(piece);
    });
    child.stderr.on("data", (piece) => {
      node.log += String(piece);
    });
    this.#nodes.push(node);
  }

  async #waitForLeader(): Promise<void> {
    const deadline = performance.now() + startMs;
    while (performance.now() < deadline) {
      const ended = this.#nodes.find(({ child }) => child.exitCode !== null);
      if (ended !== undefined) throw new Error(`a node exited during startup:\n${ended.log}`);
      if (this.#nodes.every(({ out }) => out.includes('"ready"'))) {
        this.#leader = await this.#findLeader();
        if (this.#leader !== undefined) return;
      }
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
