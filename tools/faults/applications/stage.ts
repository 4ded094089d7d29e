import { join } from "node:path";
import { Prng } from "../../../src/simulator/prng.ts";
import { ROOT } from "../../harness/index.ts";
import type { AppProcess } from "./app-process.ts";
import { inflict } from "./faults.ts";
import type { Fault, Plan, Program } from "./plan.ts";
import { Scene } from "./scene.ts";
import { Supervisor } from "./supervisor.ts";
import { Network } from "./system/network.ts";

export const LIB = join(ROOT, "lib");

/** An ordinary Linux machine, on which nothing runs yet. */
export const EMPTY_PLAN: Plan = {
  seed: 1,
  traits: {
    ...{ platform: "linux", hasFlock: true, sharesNetwork: true, holdsSockets: true, backlog: 511 },
    ...{ callbackMs: 0.05, syncMs: 1, wakeUpMs: 0.1, preemption: 0 },
  },
  machines: 1,
  delayMs: 0,
  dataDir: "/data",
  programs: [],
  events: [],
  rests: false,
};

/** Longer than any wait in the engine. */
const patienceMs = 1_200_000;

/** Simulated machines for a test that says step by step what their processes do. */
export class Stage implements Disposable {
  /** What the processes have logged and done. */
  readonly lines: string[] = [];
  readonly scene = new Scene((line) => this.lines.push(line));
  readonly network: Network;
  readonly #supervisors: readonly Supervisor[];

  /** `delayMs` is the time from one machine to another. */
  constructor(delayMs = 0) {
    this.network = new Network(delayMs);
    this.#supervisors = [1, 2, 3].map(
      (seed) =>
        new Supervisor(
          this.scene,
          EMPTY_PLAN,
          [LIB],
          new Prng(seed),
          this.network,
          () => undefined,
        ),
    );
  }

  get nowMs(): number {
    return this.scene.world.nowMs;
  }

  get machine(): Supervisor["machine"] {
    return this.#supervisors[0]!.machine;
  }

  /** Starts a process, and runs until its engine has started or failed to. */
  async start(settings: Program["settings"] = {}): Promise<AppProcess> {
    const process = this.startOn(1, settings);
    await this.until(() => process.state !== "starting");
    return process;
  }

  /** Starts a process on one of the machines 1 to 3. */
  startOn(machine: number, settings: Program["settings"]): AppProcess {
    const program = { settings, tasks: [], startMs: 0 };
    return this.#supervisors[machine - 1]!.spawn(program, () => undefined);
  }

  /** Begins `work` in a process. The returned function runs until that has ended, and has its result. */
  begin<T>(process: AppProcess, work: (process: AppProcess) => T | Promise<T>): () => Promise<T> {
    let settled: PromiseSettledResult<T> | undefined;
    process.tell(async () => {
      [settled] = await Promise.allSettled([(async () => await work(process))()]);
    });
    return async () => {
      await this.until(() => settled !== undefined);
      if (settled!.status === "rejected") throw settled!.reason;
      return settled!.value;
    };
  }

  run<T>(process: AppProcess, work: (process: AppProcess) => T | Promise<T>): Promise<T> {
    return this.begin(process, work)();
  }

  inflict(process: AppProcess, kind: Fault["kind"], durationMs = 0): void {
    inflict(this.#supervisors[process.system.machine.number - 1]!, process, { kind, durationMs });
  }

  async pass(durationMs: number): Promise<void> {
    await this.scene.world.run(this.nowMs + durationMs);
  }

  async until(isDone: () => boolean): Promise<void> {
    if (!(await this.scene.world.run(this.nowMs + patienceMs, isDone)))
      throw new Error(`still waiting after ${patienceMs} ms:\n${this.lines.slice(-20).join("\n")}`);
  }

  [Symbol.dispose](): void {
    for (const { machine } of this.#supervisors)
      for (const process of machine.processes.values()) process.kill();
  }
}
