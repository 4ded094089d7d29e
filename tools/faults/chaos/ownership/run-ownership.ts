import { execFile } from "node:child_process";
import { mkdirSync, readdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { CLI, machineMs, Prng, removeInUse } from "../../../harness/index.ts";
import { EngineProcess } from "./engine-process.ts";
import { type Acknowledged, SETTINGS, SharedStore, soon } from "./shared-store.ts";

export interface OwnershipOptions {
  readonly folder: string;
  readonly seed: number;
  readonly faults: number;
  /** From 2 to 8. @defaultValue drawn from the seed */
  readonly processes?: number | undefined;
  /** Overrides `process.platform` in the processes. */
  readonly platform?: string | undefined;
  readonly progress: (line: string) => void;
}

export interface OwnershipReport {
  readonly processes: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly acknowledged: number;
  /** The longest time from deleting or moving the directory until `engine.closed`. */
  readonly stopMsMax: number;
}

export const FAULTS = [
  "killHost",
  "killAny",
  "close",
  "exit",
  "freezeHost",
  "exhaustHost",
  "exhaustGuests",
  "deleteLockFiles",
  "removeLink",
  "startCopy",
  "command",
  "delete",
  "empty",
  "move",
  "restore",
] as const;

const run = promisify(execFile);
const sampleMs = 25;
/** Each fault is followed by this many writes, however fast the machine is. */
const writesPerFaultMin = 35;

/**
 * Injects one fault after another into continuously writing processes that share a directory.
 * Rejects if two processes ever have the log open, or if a surviving directory loses an
 * acknowledged write. Linux only.
 */
export async function runOwnership(options: OwnershipOptions): Promise<OwnershipReport> {
  await using ownership = new OwnershipRun(options);
  return await ownership.run();
}

class OwnershipRun implements AsyncDisposable {
  readonly #options: OwnershipOptions;
  readonly #random: Prng;
  readonly #processes: number;
  readonly #dataDir: string;
  #store: SharedStore;
  #serial = 0;
  #acknowledged = 0;
  #stopMsMax = 0;

  constructor(options: OwnershipOptions) {
    this.#options = options;
    this.#random = new Prng(options.seed);
    this.#processes = options.processes ?? 2 + this.#below(7);
    this.#dataDir = join(options.folder, "data");
    this.#store = this.#newStore(this.#dataDir);
  }

  async run(): Promise<OwnershipReport> {
    const faults: Record<string, number> = {};
    let twoWriters: Error | undefined;
    const sampler = setInterval(() => {
      const pids = this.#store.writers().map(({ pid }) => pid);
      if (pids.length > 1)
        twoWriters ??= new Error(`processes ${pids.join(" and ")} have the log open`);
    }, sampleMs);
    try {
      await this.#refill();
      // Drawn without replacement, so that a short run has every kind.
      const deck: (typeof FAULTS)[number][] = [];
      for (let count = 1; count <= this.#options.faults && twoWriters === undefined; count++) {
        if (deck.length === 0) deck.push(...FAULTS);
        const fault = deck.splice(this.#below(deck.length), 1)[0]!;
        this.#options.progress(`${count}: ${fault}`);
        await this[fault]();
        const wanted = this.#store.acknowledged().length + writesPerFaultMin;
        await this.#refill();
        await soon("more writes", () => this.#store.acknowledged().length >= wanted);
        await this.#store.verify(this.#randomProcess());
        faults[fault] = (faults[fault] ?? 0) + 1;
      }
      await this.#store[Symbol.asyncDispose]();
      await this.#verifyStopped(this.#dataDir);
    } catch (error) {
      throw twoWriters ?? error;
    } finally {
      clearInterval(sampler);
    }
    if (twoWriters !== undefined) throw twoWriters;
    const acknowledged = this.#acknowledged + this.#store.acknowledged().length;
    return { processes: this.#processes, faults, acknowledged, stopMsMax: this.#stopMsMax };
  }

  async killHost(): Promise<void> {
    await (await this.#host()).end("kill");
  }

  /** Kills a random subset of the processes, possibly all. */
  async killAny(): Promise<void> {
    const victims = this.#store.running.filter(() => this.#below(2) === 0);
    await Promise.all(victims.map((victim) => victim.end("kill")));
  }

  async close(): Promise<void> {
    const host = await this.#host();
    await host.call("close");
    await host.end("exit");
  }

  async exit(): Promise<void> {
    await this.#randomProcess().end("exit");
  }

  /** A stopped host cannot restore its lock files, so only the kernel's lock keeps the newcomer out. */
  async freezeHost(): Promise<void> {
    const host = await this.#host();
    host.signal("SIGSTOP");
    this.#deleteLockFiles();
    await this.#challenge(() => host.signal("SIGCONT"));
  }

  async exhaustHost(): Promise<void> {
    const host = await this.#host();
    await host.call("exhaustDescriptors");
    await this.#challenge(() => host.call("freeDescriptors"));
  }

  async exhaustGuests(): Promise<void> {
    const host = await this.#host();
    const guests = this.#store.running.filter((each) => each !== host);
    await Promise.all(guests.map((guest) => guest.call("exhaustDescriptors")));
    await host.end("kill");
    await sleep(this.#below(1_000));
    await Promise.all(guests.map((guest) => guest.call("freeDescriptors")));
  }

  async deleteLockFiles(): Promise<void> {
    const host = await this.#host();
    this.#deleteLockFiles();
    if (this.#below(2) === 0) await host.end("kill");
    else await this.#challenge(() => undefined);
  }

  /**
   * Replaces a process with one that opens the directory through a symlink, then replaces the link.
   */
  async removeLink(): Promise<void> {
    await this.#randomProcess().end("kill");
    const link = this.#newPath("link");
    symlinkSync(this.#dataDir, link);
    await this.#store.add({ dataDir: link });
    rmSync(link);
    mkdirSync(link);
  }

  async startCopy(): Promise<void> {
    const { copy, acknowledged } = await this.#copy();
    await using store = this.#newStore(copy, acknowledged);
    await store.verify(await store.add());
    await store.allWrite();
    const versions = await this.#randomProcess().call("versions");
    if (versions.some(([key]) => key.startsWith(`${store.name}-`))) {
      throw new Error("a write to the copy appeared in the original");
    }
  }

  /** Races a CLI command against processes that are starting on the directory. */
  async command(): Promise<void> {
    await Promise.all(this.#store.running.map((each) => each.end("kill")));
    const args = [CLI, "get", this.#store.acknowledged().at(-1)!.key, "--data-dir", this.#dataDir];
    const started = sleep(this.#below(300)).then(() => this.#refill());
    await Promise.all([run(process.execPath, [...args, "--timeout", "30000"]), started]);
  }

  async delete(): Promise<void> {
    await this.#lose(() => removeInUse(this.#dataDir));
  }

  async empty(): Promise<void> {
    await this.#lose(() => {
      for (const name of readdirSync(this.#dataDir)) {
        removeInUse(join(this.#dataDir, name));
      }
    });
  }

  async move(): Promise<void> {
    const moved = this.#newPath("moved");
    await this.#lose(() => renameSync(this.#dataDir, moved), moved);
  }

  async restore(): Promise<void> {
    const { copy, acknowledged } = await this.#copy();
    const moved = this.#newPath("moved");
    const swap = (): void => {
      renameSync(this.#dataDir, moved);
      renameSync(copy, this.#dataDir);
    };
    await this.#lose(swap, moved, acknowledged);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#store[Symbol.asyncDispose]();
  }

  /** Removes the directory, sometimes kills the host before it notices, and starts a new store. */
  async #lose(
    remove: () => void,
    movedTo?: string,
    inherited?: readonly Acknowledged[],
  ): Promise<void> {
    const host = await this.#host();
    const store = this.#store;
    remove();
    const lostMs = machineMs();
    if (this.#below(3) === 0) await host.end("kill");
    await soon("all engines to stop", () => store.running.every(({ closed }) => closed));
    for (const { pid, closed, closedAtMs } of store.running) {
      if (closed?.code !== "DATA_DIR_LOST")
        throw new Error(`${pid} stopped with: ${closed?.message}`);
      this.#stopMsMax = Math.max(this.#stopMsMax, Math.round(closedAtMs! - lostMs));
    }
    await store[Symbol.asyncDispose]();
    const late = store.acknowledged().find(({ beganMs }) => beganMs > lostMs);
    if (movedTo !== undefined) await this.#verifyStopped(movedTo);
    else if (late) throw new Error(`${late.key} was acknowledged after its file was deleted`);
    this.#acknowledged += store.acknowledged().length - (inherited?.length ?? 0);
    this.#store = this.#newStore(this.#dataDir, inherited);
  }

  /** Copies the directory at a single instant, like a volume snapshot. */
  async #copy(): Promise<{ copy: string; acknowledged: readonly Acknowledged[] }> {
    const copy = this.#newPath("copy");
    const all = this.#store.running;
    const acknowledged = this.#store.acknowledged();
    for (const each of all) each.signal("SIGSTOP");
    // A file operation that was in flight may finish during the first attempt.
    await run("cp", ["-a", this.#dataDir, copy]).catch(async () => {
      rmSync(copy, { recursive: true });
      await run("cp", ["-a", this.#dataDir, copy]);
    });
    for (const each of all) each.signal("SIGCONT");
    return { copy, acknowledged };
  }

  /** Starts a process while the host is impaired. The newcomer must become a guest. */
  async #challenge(recover: () => unknown): Promise<void> {
    const host = this.#store.writers()[0];
    const recovered = sleep(500 + this.#below(1_500)).then(recover);
    const [newcomer] = await Promise.all([this.#store.add(), recovered]);
    if ((await this.#host()) !== host)
      throw new Error("a live host lost ownership of the directory");
    await newcomer.end("kill");
  }

  #deleteLockFiles(): void {
    const lock = join(this.#dataDir, "lock");
    const paths = this.#below(2) === 0 ? [lock] : readdirSync(lock).map((name) => join(lock, name));
    for (const path of paths) removeInUse(path);
  }

  async #verifyStopped(dataDir: string): Promise<void> {
    await using reader = new EngineProcess({ dataDir, kind: "embedded", settings: SETTINGS });
    await reader.call("start");
    await this.#store.verify(reader);
  }

  async #refill(): Promise<void> {
    const missing = this.#processes - this.#store.running.length;
    const settings = (): object => ({ ...SETTINGS, inThread: this.#below(5) === 0 });
    await Promise.all(
      Array.from({ length: missing }, () => this.#store.add({ settings: settings() })),
    );
    await this.#store.allWrite();
  }

  async #host(): Promise<EngineProcess> {
    await soon("a process to become the host", () => this.#store.writers().length > 0);
    return this.#store.writers()[0]!;
  }

  #randomProcess(): EngineProcess {
    const { running } = this.#store;
    return running[this.#below(running.length)]!;
  }

  #newStore(dataDir: string, inherited?: readonly Acknowledged[]): SharedStore {
    const { folder, platform } = this.#options;
    const options = { dataDir, ...(platform && { platform }) };
    return new SharedStore(`store${++this.#serial}`, folder, options, inherited);
  }

  #newPath(kind: string): string {
    return join(this.#options.folder, `${kind}-${++this.#serial}`);
  }

  #below(bound: number): number {
    return Math.floor(this.#random.next() * bound);
  }
}
