import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { nodeChannel } from "../../src/client/connections/default-ports.ts";
import type { NodeChannel } from "../../src/wire/rpc/call-types.ts";
import { freePort, Program } from "../../tools/harness/index.ts";
import { EtcdChannel } from "./etcd-channel.ts";

/** Whether any version of etcd is installed. */
export const hasEtcd = spawnSync("etcd", ["--version"]).status === 0;

/** etcd 3.6, which the differential tests compare with. `npm run etcd-reference` builds it. */
const reference = join(import.meta.dirname, "../../.tmp/etcd-reference/etcd");
export const hasReference = existsSync(reference);

/** Runs etcdctl and returns its output. */
export function etcdctl(...args: readonly string[]): string {
  const env = { ...process.env, ETCDCTL_API: "3" };
  const { status, stdout, stderr } = spawnSync("etcdctl", args, { env, timeout: 20_000 });
  if (status !== 0) throw new Error(`etcdctl ${args.join(" ")}: ${stderr}`);
  return `${stdout}`;
}

/** An etcd process with an empty store. */
export class EtcdProcess extends EtcdChannel implements AsyncDisposable {
  readonly #process: Program;
  readonly #directory: string;
  /** The client address. */
  readonly address: string;

  private constructor(process: Program, directory: string, address: string, channel: NodeChannel) {
    super(channel);
    this.address = address;
    this.#process = process;
    this.#directory = directory;
  }

  /** Starts etcd, restored from the `snapshot` file if given. */
  static async start(snapshot?: string): Promise<EtcdProcess> {
    return await EtcdProcess.#start("etcd", [], snapshot);
  }

  /** Starts the reference version, with additional flags. */
  static async startReference(...flags: readonly string[]): Promise<EtcdProcess> {
    return await EtcdProcess.#start(reference, ["--unsafe-no-fsync", ...flags]);
  }

  static async #start(
    program: string,
    more: readonly string[],
    snapshot?: string,
  ): Promise<EtcdProcess> {
    const [client, peer] = [await freePort(), await freePort()];
    const directory = mkdtempSync(join(tmpdir(), "etcd-"));
    const urls = (kind: string, port: number) => [
      `--listen-${kind}-urls=http://127.0.0.1:${port}`,
      `--${kind === "peer" ? "initial-advertise-peer" : "advertise-client"}-urls=http://127.0.0.1:${port}`,
    ];
    const [listen = "", advertise = ""] = urls("peer", peer);
    const cluster = `--initial-cluster=default=http://127.0.0.1:${peer}`;
    const place = [`--data-dir=${join(directory, "data")}`, cluster, advertise];
    if (snapshot !== undefined) etcdctl("snapshot", "restore", snapshot, ...place);
    const flags = [...place, listen, ...urls("client", client), "--bcrypt-cost=4"];
    const etcd = new Program([program, ...flags, ...more]);
    const address = `127.0.0.1:${client}`;
    const channel = nodeChannel(address, { answerBytesMax: -1 });
    const started = new EtcdProcess(etcd, directory, address, channel);
    const deadlineMs = performance.now() + 15_000;
    while (performance.now() < deadlineMs) {
      if (await channel.becomesUp(1_000)) return started;
      await setTimeout(50);
    }
    const why = await channel.noConnection();
    await started[Symbol.asyncDispose]();
    throw new Error(`etcd did not start: ${why}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    await this.#process.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
