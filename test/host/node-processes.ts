import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Exit, freeAddresses, NodeProcess } from "../../tools/harness/index.ts";

const endWithinMs = 20_000;

/**
 * A set of node processes, each with an ID, address and directory, that are cleaned up together.
 */
export class NodeProcesses implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "cli-nodes-"));
  readonly #addresses: readonly string[];
  readonly #running = new Map<number, NodeProcess>();

  private constructor(addresses: readonly string[]) {
    this.#addresses = addresses;
  }

  static async of(count: number): Promise<NodeProcesses> {
    return new NodeProcesses(await freeAddresses(count));
  }

  /** Returns the `host:port` of the given nodes, or of all nodes. */
  addresses(ids = this.#addresses.map((_, at) => at + 1)): string[] {
    return ids.map((id) => this.#addresses[id - 1] ?? "");
  }

  initialCluster(ids: readonly number[]): string {
    return ids.map((id) => `${id}=${this.#addresses[id - 1]}`).join(",");
  }

  dataDir(id: number): string {
    return join(this.folder, String(id));
  }

  /** Starts a node without waiting until it is ready. */
  start(id: number, ...more: readonly string[]): NodeProcess {
    const own = ["--data-dir", this.dataDir(id), "--listen", this.#addresses[id - 1] ?? ""];
    return this.startWith(id, ...own, "--node-id", String(id), ...more);
  }

  /** Starts a node with exactly these arguments. */
  startWith(id: number, ...args: readonly string[]): NodeProcess {
    const node = new NodeProcess(["start", ...args]);
    this.#running.set(id, node);
    return node;
  }

  /** Stops a node with SIGTERM and resolves to its exit status and output. */
  async stop(id: number): Promise<Exit> {
    const node = this.#running.get(id);
    if (node === undefined) throw new Error(`node ${id} was never started`);
    return await node.kill("SIGTERM");
  }

  /** Starts these nodes as the initial members of a cluster and waits until they are ready. */
  async found(ids: readonly number[]): Promise<void> {
    const first = ["--initial-cluster", this.initialCluster(ids)];
    await Promise.all(ids.map((id) => this.start(id, ...first).ready()));
  }

  signal(id: number, signal: NodeJS.Signals): void {
    this.#running.get(id)?.signal(signal);
  }

  /** Kills these nodes with SIGKILL and waits until they have exited. */
  async crash(ids: readonly number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#running.get(id)?.kill("SIGKILL")));
  }

  /** Runs a command to completion. */
  run(...args: readonly string[]): Promise<Exit> {
    return new NodeProcess(args).exitWithin(endWithinMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.crash([...this.#running.keys()]);
    rmSync(this.folder, { recursive: true, force: true });
  }
}
