import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.ts";
import type { Figures } from "../judge/figures.ts";
import type { ScenarioContext } from "../scenarios/scenario.ts";
import { EtcdNodes, etcdVersion } from "../systems/etcd-nodes.ts";
import type { RecordTarget } from "./open-records.ts";
import type { SizeCalls, SizeRequest } from "./size-process.ts";

/** `host` is this checkout. */
export type StoreName = "host" | "etcd" | "SQLite";

const PEERS: readonly StoreName[] = ["etcd", "SQLite"];

/** etcd refuses writes beyond 2 GiB by default. */
const etcdFlags = ["--quota-backend-bytes", String(2 ** 40)];
const program = fileURLToPath(new URL("./size-process.ts", import.meta.url));

/** Returns the peers requested with `--compare`, and then our store. */
export function storeNames({ compare }: ScenarioContext): StoreName[] {
  return [...PEERS.filter((name) => (name === "etcd" ? compare.etcd : compare.sqlite)), "host"];
}

export function peerNotes({ compare }: ScenarioContext): string[] {
  if (!compare.etcd) return [];
  return [`In the tests of size, etcd ${etcdVersion()} had no quota and was called through etcd3.`];
}

/** A process that calls a store. */
export class StoreCaller extends AskedProcess<SizeRequest, unknown> {
  call<Name extends keyof SizeCalls>(name: Name, ...args: Parameters<SizeCalls[Name]>) {
    return this.ask({ name, args }) as ReturnType<SizeCalls[Name]>;
  }
}

/** A store that can be stopped, killed and started again. Disposing of it removes its folder. */
export class SizedStore implements AsyncDisposable {
  readonly name: StoreName;
  readonly folder: string;
  readonly #valueBytes: number;
  /** The host, or the process that calls a peer, followed by any guest. */
  readonly #callers: StoreCaller[] = [];
  #etcd: EtcdNodes | undefined;

  constructor(name: StoreName, { folder }: ScenarioContext, valueBytes: number) {
    this.name = name;
    this.folder = mkdtempSync(join(folder, `${name}-`));
    this.#valueBytes = valueBytes;
  }

  get caller(): StoreCaller {
    const [caller] = this.#callers;
    if (caller === undefined) throw new Error(`${this.name} is not running`);
    return caller;
  }

  /** The process that holds the data. */
  get pid(): number {
    return this.#etcd?.leader.pid ?? this.caller.pid;
  }

  get isOurs(): boolean {
    return !PEERS.includes(this.name);
  }

  /** Starts the store. Returns the time until its first write, or for etcd until it has a leader. */
  async start(): Promise<number> {
    const startedMs = performance.now();
    if (this.name === "etcd") {
      this.#etcd = await EtcdNodes.start({ folder: this.folder, nodes: 1 }, etcdFlags);
    }
    const etcdMs = performance.now() - startedMs;
    await this.addCaller();
    return this.name === "etcd" ? etcdMs : performance.now() - startedMs;
  }

  /** Starts a process that has written to the store once. In a running d-engine, it is a guest. */
  async addCaller(): Promise<StoreCaller> {
    const caller = new StoreCaller(this.name, program);
    this.#callers.push(caller);
    await caller.call("open", this.#target(), this.#valueBytes);
    await caller.call("probe");
    return caller;
  }

  /** Kills the host, and returns the time until the guest's next write is served. */
  async takeOver(): Promise<number> {
    const host = this.caller;
    this.#callers.shift();
    const killedMs = performance.now();
    host.kill();
    await host.end();
    await this.caller.call("probe");
    return performance.now() - killedMs;
  }

  /** Runs `load`, and returns the longest block of the host's event loop. Peers report nothing. */
  async blocksDuring(load: () => Promise<unknown>): Promise<Figures> {
    if (this.isOurs) await this.caller.call("startMeter");
    await load();
    if (!this.isOurs) return {};
    const { blockMs, blockCpuMs } = await this.caller.call("stopMeter");
    return { blockMs, ...(blockCpuMs !== undefined && { blockCpuMs }) };
  }

  async stop(): Promise<void> {
    for (const caller of [...this.#callers].reverse()) await caller.call("close");
    await this.#etcd?.[Symbol.asyncDispose]();
    await this.kill();
  }

  /** Ends all processes with SIGKILL. */
  async kill(): Promise<void> {
    const callers = this.#callers.splice(0);
    this.#etcd?.kill();
    for (const caller of callers) caller.kill();
    for (const caller of callers) await caller.end();
    await this.#etcd?.[Symbol.asyncDispose]();
    this.#etcd = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    rmSync(this.folder, { recursive: true });
  }

  #target(): RecordTarget {
    const { folder } = this;
    if (this.#etcd !== undefined) return { kind: "etcd", endpoint: this.#etcd.leader.endpoint };
    if (this.name === "SQLite") return { kind: "sqlite", folder };
    return { kind: "d-engine", folder };
  }
}
