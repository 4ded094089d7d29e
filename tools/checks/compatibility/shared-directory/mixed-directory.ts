import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT, until } from "../../../harness/index.ts";
import { runTool } from "../../packages/run-tool.ts";
import { AppProcess } from "./app-process.ts";

const waitMsMax = 15_000;

/** The last release, or this checkout. */
export type Version = "old" | "new";

/** A temporary data directory, and the processes of two versions that one test starts on it. */
export class MixedDirectory {
  readonly #folder = mkdtempSync(join(tmpdir(), "d-engine-mixed-"));
  /** Processes and commands that start later use the new value. */
  dataDir = join(this.#folder, "data");
  readonly #checkouts: Readonly<Record<Version, string>>;
  readonly #apps: AppProcess[] = [];

  constructor(oldCheckout: string) {
    this.#checkouts = { old: oldCheckout, new: ROOT };
  }

  /** Resolves when the process has loaded d-engine. */
  async spawn(version: Version): Promise<AppProcess> {
    const app = new AppProcess(this.#checkouts[version]);
    this.#apps.push(app);
    await app.call("loaded");
    return app;
  }

  async share(version: Version, options: { mayHost?: boolean; backupTo?: string } = {}) {
    const app = await this.spawn(version);
    await app.call("startShared", this.dataDir, options);
    return app;
  }

  async embed(version: Version): Promise<AppProcess> {
    const app = await this.spawn(version);
    await app.call("startEmbedded", this.dataDir);
    return app;
  }

  /** Runs a command, such as `member list`, with `--data-dir`. */
  cli(version: Version, command: string, ...args: string[]): Promise<string> {
    const program = join(this.#checkouts[version], "lib", "cli.cjs");
    const line = [program, ...command.split(" "), "--data-dir", this.dataDir, ...args];
    return runTool(process.execPath, line, { env: { PATH: process.env.PATH } });
  }

  /** Saves a backup with this checkout, and continues in the directory that `version` makes of it. */
  async restoreWith(version: Version): Promise<void> {
    const file = `${this.dataDir}.snapshot`;
    await this.cli("new", "snapshot save", file);
    this.dataDir += "-restored";
    await this.cli(version, "snapshot restore", file);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#apps.map((app) => app.kill()));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Waits until all processes agree on which of them is the host. */
export function agreedHost(apps: readonly AppProcess[]): Promise<AppProcess> {
  return until(
    "the processes to agree on a host",
    async () => {
      const pids = await Promise.all(apps.map((app) => app.call("hostPid")));
      return apps.find(({ pid }) => pids.every((named) => named === pid));
    },
    waitMsMax,
  );
}

/** Waits until each of these processes has had more writes acknowledged. */
export async function moreWrites(apps: readonly AppProcess[]): Promise<void> {
  const progress = apps.map((app) => {
    const before = app.acknowledged.length;
    return until(
      `writes of process ${app.pid}`,
      async () => {
        // Rejects with the process's output if a failed write has crashed it.
        await app.call("hostPid");
        return app.acknowledged.length > before + 5;
      },
      waitMsMax,
    );
  });
  await Promise.all(progress);
}
