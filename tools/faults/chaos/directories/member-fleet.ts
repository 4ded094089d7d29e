import { lstatSync } from "node:fs";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { NodeProcess } from "../../../harness/index.ts";

export interface FleetOptions {
  /** Holds the data directories, their copies and the logs. */
  readonly folder: string;
  /** `host:port` of each member, starting with node 1. */
  readonly addresses: readonly string[];
  readonly electionTimeoutMs: number;
}

const startTimeoutMs = 60_000;

/** A cluster of processes whose directories can be deleted, copied and rolled back. */
export class MemberFleet {
  readonly #options: FleetOptions;
  readonly #running = new Map<number, NodeProcess>();

  constructor(options: FleetOptions) {
    this.#options = options;
  }

  get ids(): readonly number[] {
    return this.#options.addresses.map((_, at) => at + 1);
  }

  get addresses(): readonly string[] {
    return this.#options.addresses;
  }

  addressOf(id: number): string {
    return this.#options.addresses[id - 1]!;
  }

  directoryOf(id: number): string {
    return join(this.#options.folder, `node-${id}`);
  }

  /** Starts a member with its usual settings. */
  start(id: number): NodeProcess {
    const cluster = this.addresses.map((address, at) => `${at + 1}=${address}`).join(",");
    const node = this.#launch(id, this.directoryOf(id), ["--initial-cluster", cluster]);
    this.#running.set(id, node);
    return node;
  }

  async startAll(): Promise<void> {
    const nodes = this.ids.map((id) => this.start(id));
    await Promise.all(nodes.map((node) => node.waitForEvent("ready", startTimeoutMs)));
  }

  /** Restarts a member on an empty directory and has it join the remaining members. */
  async join(id: number): Promise<void> {
    await rm(this.directoryOf(id), { recursive: true, force: true });
    const others = this.addresses.filter((address) => address !== this.addressOf(id));
    const own = ["--advertise", this.addressOf(id), "--listen", this.addressOf(id)];
    const node = this.#launch(id, this.directoryOf(id), [...own, "--join", others.join(",")]);
    this.#running.set(id, node);
    await node.waitForEvent("ready", startTimeoutMs);
  }

  async kill(id: number): Promise<void> {
    await this.#running.get(id)?.kill("SIGKILL");
  }

  /** Copies the directory of a stopped member. */
  async copy(id: number, name: string): Promise<string> {
    const to = join(this.#options.folder, name);
    await rm(to, { recursive: true, force: true });
    await cp(this.directoryOf(id), to, { recursive: true, filter: (path) => !isSocket(path) });
    return to;
  }

  /** Replaces the directory of a stopped member with a copy. */
  async setBack(id: number, copy: string): Promise<void> {
    await rm(this.directoryOf(id), { recursive: true });
    await cp(copy, this.directoryOf(id), { recursive: true });
  }

  /** Starts a clone of a member on the same machine, at a different address. */
  startTwin(id: number, copy: string, address: string): NodeProcess {
    return this.#launch(id, copy, ["--listen", address, "--advertise", address], "twin");
  }

  async stopAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((id) => this.kill(id)));
  }

  #launch(
    id: number,
    directory: string,
    args: readonly string[],
    name = `node-${id}`,
  ): NodeProcess {
    const { folder, electionTimeoutMs } = this.#options;
    const always = ["--node-id", `${id}`, "--data-dir", directory, "--segment-bytes", "4194304"];
    const flags = [...always, "--election-timeout-ms", `${electionTimeoutMs}`, ...args];
    return NodeProcess.start(flags, { logFile: join(folder, `${name}.log`) });
  }
}

/** The directory lock's sockets cannot be copied, and would be meaningless elsewhere. */
function isSocket(path: string): boolean {
  return lstatSync(path).isSocket();
}
