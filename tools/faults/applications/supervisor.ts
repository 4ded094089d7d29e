import { constants } from "node:fs";
import type { Prng } from "../../../src/simulator/prng.ts";
import { AppProcess } from "./app-process.ts";
import type { Plan, Program, Target } from "./plan.ts";
import type { Scene } from "./scene.ts";
import { Machine } from "./system/machine.ts";
import type { Network } from "./system/network.ts";
import type { SimulatedProcess } from "./system/process.ts";
import type { Trouble } from "./troubles.ts";

/** The delay before a program is started again, if it has ended by itself. */
const restartMs = 1_000;

/** Keeps one process of each program of a machine running, and checks that only one of them writes the store. */
export class Supervisor {
  readonly machine: Machine;
  /** The processes that have not ended, including those that have been replaced. */
  readonly living = new Set<AppProcess>();
  /** Called with each new process, before it has run. */
  onSpawn: ((process: AppProcess) => void) | undefined;
  readonly #scene: Scene;
  readonly #plan: Plan;
  #programs: readonly Program[];
  readonly #libs: readonly string[];
  readonly #random: Prng;
  readonly #runTasks: (process: AppProcess) => void;
  readonly #current = new Map<Program, AppProcess>();
  #host: SimulatedProcess | undefined;
  #vacancy: Trouble | undefined;

  /** Each process runs one of the builds in `libs`. */
  constructor(
    scene: Scene,
    plan: Plan,
    libs: readonly string[],
    random: Prng,
    network: Network,
    runTasks: (process: AppProcess) => void,
  ) {
    this.#scene = scene;
    this.#plan = plan;
    this.#libs = libs;
    this.#random = random;
    this.#runTasks = runTasks;
    this.machine = new Machine(scene.world, plan.traits, random.split("machine"), network);
    this.#programs = plan.programs.filter(({ machine = 1 }) => machine === this.machine.number);
    this.machine.onOpenForWriting = (process, path) => this.#opens(process, path);
    for (const program of this.#programs) this.#keepRunning(program, program.startMs);
  }

  /** Whether each program has exactly one process, which has started. */
  get isSettled(): boolean {
    const running = [...this.#current.values()].filter(({ state }) => state === "running");
    return running.length === this.#programs.length && running.length === this.living.size;
  }

  find(target: Target): AppProcess | undefined {
    if (target !== "host") return this.#current.get(this.#plan.programs[target]!);
    return [...this.living].find(({ system }) => system === this.#host);
  }

  /** Starts the successor of a process after `delayMs`. The caller must end the process. */
  replace(process: AppProcess, delayMs: number): void {
    if (this.#current.get(process.program) !== process) return;
    this.#current.delete(process.program);
    this.#keepRunning(process.program, delayMs);
  }

  /** Starts no more processes. */
  retire(): void {
    this.#programs = [];
    this.#current.clear();
  }

  /** Stops all processes for good. */
  stop(): void {
    this.retire();
    for (const process of this.living) process.stop();
  }

  /** Starts a process that is not restarted, with one of `libs`. */
  spawn(program: Program, runTasks: (process: AppProcess) => void, libs = this.#libs): AppProcess {
    const process = new AppProcess(this.#scene, this.machine.spawn(), program);
    const lib = this.#random.pick(libs);
    this.living.add(process);
    process.note(`starts ${lib} with ${JSON.stringify(program)}`);
    process.onStateChange = () => {
      if (process.state === "ended") {
        this.living.delete(process);
        this.replace(process, restartMs);
      }
      this.#noteVacancy();
    };
    process.start(lib, this.#plan.dataDir, () => runTasks(process));
    this.onSpawn?.(process);
    return process;
  }

  #keepRunning(program: Program, delayMs: number): void {
    this.#scene.world.schedule(delayMs, () => {
      if (this.#programs.includes(program))
        this.#current.set(program, this.spawn(program, this.#runTasks));
    });
  }

  #noteVacancy(): void {
    const { troubles, world } = this.#scene;
    // A stopping process still needs a host, but no longer serves as one.
    const running = [...this.living].filter(({ state, program }) => {
      return state === "running" || (state === "stopping" && !program.settings.mayHost);
    });
    const isVacant =
      running.length > 0 && running.every(({ program }) => !program.settings.mayHost);
    if (isVacant) this.#vacancy ??= troubles.add("vacancy", this.machine, world.nowMs, Infinity);
    else if (this.#vacancy !== undefined) {
      this.#vacancy.toMs = world.nowMs;
      this.#vacancy = undefined;
    }
  }

  #opens(process: SimulatedProcess, path: string): void {
    if (process === this.#host || !this.#isStoreFile(path)) return;
    const previous = this.#host;
    this.#host = process;
    this.#scene.note(`process ${process.pid} hosts`);
    if (previous === undefined) return;
    this.#scene.count("takeovers");
    for (const { inode, flags } of previous.descriptors.values()) {
      if (flags & (constants.O_WRONLY | constants.O_RDWR) && this.#isStoreFile(inode.path)) {
        const message = `process ${process.pid} opens ${path} while ${previous.pid} has ${inode.path} open`;
        this.#scene.report("exclusion", message);
      }
    }
  }

  #isStoreFile(path: string): boolean {
    const { dataDir } = this.#plan;
    return path.startsWith(`${dataDir}/`) && !path.startsWith(`${dataDir}/lock`);
  }
}
