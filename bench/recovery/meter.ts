import { NodeProcess } from "../../tools/harness/index.ts";
import { directoryBytes, MEBIBYTE, residentMemory } from "../machine/footprint.ts";

const sampleEveryMs = 100;
const echoEveryMs = 10_000;

/** Runs commands, and samples their memory and the size of folders. Needs Linux. */
export class Meter implements AsyncDisposable {
  readonly #processes = new Map<NodeProcess, string>();

  /** Starts a command, and copies a line of its progress to stderr now and then. */
  spawn(name: string, args: readonly string[]): NodeProcess {
    const command = new NodeProcess(args);
    this.#processes.set(command, name);
    let echoedMs = Number.NEGATIVE_INFINITY;
    for (const stream of [command.child.stdout, command.child.stderr]) {
      stream?.on("data", (text: string) => {
        if (!/ %| after \d+ s/.test(text) || performance.now() - echoedMs < echoEveryMs) return;
        echoedMs = performance.now();
        console.error(`    ${name}> ${text.split("\n")[0]}`);
      });
    }
    return command;
  }

  async run(name: string, args: readonly string[]): Promise<void> {
    const command = this.spawn(name, args);
    if ((await command.exited).status !== 0) throw new Error(`${name} failed:\n${command.output}`);
  }

  /** Prints the time of `work`, each process's peak memory, and how much each folder has grown. */
  async measure<Result>(
    title: string,
    folders: Readonly<Record<string, string>>,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const memory = new Map<string, number>();
    const disks = Object.entries(folders).map(([name, path]) => {
      const before = unlessGone(() => directoryBytes(path));
      return {
        name,
        peak: 0,
        grown: () => (unlessGone(() => directoryBytes(path)) - before) / MEBIBYTE,
      };
    });
    const sample = (): void => {
      for (const disk of disks) disk.peak = Math.max(disk.peak, disk.grown());
      for (const [{ pid, hasEnded }, name] of this.#processes) {
        if (hasEnded) continue;
        const peak = unlessGone(() => residentMemory(pid).peakMebibytes);
        memory.set(name, Math.max(memory.get(name) ?? 0, peak));
      }
    };
    const [timer, startedMs] = [setInterval(sample, sampleEveryMs), performance.now()];
    const result = await work().finally(() => clearInterval(timer));
    sample();
    console.log(`${title}: ${((performance.now() - startedMs) / 1_000).toFixed(1)} s`);
    for (const [name, peak] of memory)
      console.log(`  peak memory, ${name}: ${Math.round(peak)} MiB`);
    for (const { name, peak, grown } of disks) {
      console.log(
        `  extra disk, ${name}: ${Math.round(peak)} MiB at most, ${Math.round(grown())} MiB at the end`,
      );
    }
    return result;
  }

  async stopAll(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((one) => one.kill("SIGTERM")));
    this.#processes.clear();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stopAll();
  }
}

/** Folders and processes come and go between two samples. */
function unlessGone(read: () => number): number {
  try {
    return read();
  } catch (error) {
    if (!/ENOENT|ESRCH|not found in the \/proc file/.test(String(error))) throw error;
    return 0;
  }
}
