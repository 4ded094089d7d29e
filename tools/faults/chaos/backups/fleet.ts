import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { SharedConfig } from "d-engine";
import { MINIO_CREDENTIALS, machineMs, PATIENCE_MS, until } from "../../../harness/index.ts";
import { History } from "./history.ts";
import { MemberProcess } from "./member-process.ts";
import type { Plan } from "./plan.ts";

export const LOCATION = "s3://bucket/store";

export interface FleetSetup {
  readonly plan: Plan;
  readonly folder: string;
  readonly endpoint: string;
  /** One of each per node. */
  readonly addresses: readonly string[];
  readonly adminAddresses: readonly string[];
}

/** The processes of the original store, each in a slot that it keeps across restarts. */
export class Fleet implements AsyncDisposable {
  readonly history = new History();
  readonly members: MemberProcess[] = [];
  readonly #setup: FleetSetup;
  #starts = 0;

  constructor(setup: FleetSetup) {
    this.#setup = setup;
  }

  /** With `readOnly`, the processes neither write nor back up. */
  async startAll(mode: "loaded" | "readOnly"): Promise<void> {
    const { processes } = this.#setup.plan;
    await Promise.all(Array.from({ length: processes }, (_, slot) => this.start(slot, mode)));
  }

  start(slot: number, mode: "loaded" | "readOnly" = "loaded"): Promise<void> {
    const { plan, folder, endpoint } = this.#setup;
    const backups = {
      backupTo: LOCATION,
      backupEndpoint: endpoint,
      backupRegion: "us-east-1",
      backupCredentials: MINIO_CREDENTIALS,
    };
    const config = { ...this.#configOf(slot), ...(mode === "loaded" && backups) };
    const seed = plan.seed + this.#starts++;
    const workload = mode === "loaded" ? { seed, valueBytesMax: plan.valueBytesMax } : undefined;
    const member = new MemberProcess({ config, workload }, this.history, join(folder, "log.txt"));
    this.members[slot] = member;
    return member.started();
  }

  /** Resolves to the slot of the host or leader. */
  async leader(): Promise<number> {
    const sinceMs = machineMs();
    const find = () => this.members.find(({ ledAtMs }) => ledAtMs > sinceMs);
    return this.members.indexOf(await this.until("a leader", find));
  }

  /** Raises the load until shortly after `count` more writes have been acknowledged. */
  async writes(count: number): Promise<void> {
    const { writes } = this.history;
    const goal = writes.length + count;
    await this.until(`${count} writes`, () => {
      for (const member of this.members) member.hurry();
      return writes.length >= goal;
    });
  }

  /** Like `until`, but fails as soon as a process crashes. */
  until<T>(what: string, check: () => T | false | undefined): Promise<T> {
    return until(what, () => {
      for (const member of this.members) member.checkAlive();
      return check();
    });
  }

  /** Resolves to the highest `backup_series_broken_total` of the nodes that respond. */
  async seriesBroken(): Promise<number> {
    const read = async (address: string) => {
      const text = await (await fetch(`http://${address}/metrics`)).text();
      return Number(/^d_engine_backup_series_broken_total\S* (\d+)/m.exec(text)?.[1] ?? 0);
    };
    const counts = this.#setup.adminAddresses.map((address) => read(address).catch(() => 0));
    return Math.max(...(await Promise.all(counts)));
  }

  async killAll(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
  }

  async deleteDirectories(): Promise<void> {
    await rm(join(this.#setup.folder, "original"), { recursive: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.killAll();
  }

  #configOf(slot: number): SharedConfig {
    const { plan, folder, addresses, adminAddresses } = this.#setup;
    const node = slot % addresses.length;
    return {
      ...plan.settings,
      dataDir: join(folder, "original", `node-${node + 1}`),
      nodeId: node + 1,
      initialCluster: addresses.map((address, at) => `${at + 1}=${address}`).join(","),
      listen: addresses[node]!,
      adminListen: adminAddresses[node]!,
      // The last upload must not run out of time on a busy machine.
      closeTimeoutMs: PATIENCE_MS / 2,
    };
  }
}
