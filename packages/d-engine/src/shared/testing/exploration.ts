import { isEngineError } from "@d-engine/core";
import { localPortName } from "@d-engine/server/internal";
import { HostElection } from "../host-election.js";
import { type Counter, type ModelEngine, ModelGuest, ModelLog, modelDeps } from "./model-engine.js";
import { ModelMachine } from "./model-machine.js";
import { ModelProcess } from "./model-process.js";

const dataDir = "/data";
const lockDirectory = `${dataDir}/lock`;
const pauseMs = 100;
/** More steps than this indicate a retry loop without a delay. */
const stepsMax = 20_000;

/** A fault that can be injected into a process. */
export type Fault = "kill" | "freeze" | "continue" | "close" | "fail" | "exhaust" | "free";

/** The properties of the model machine. */
export interface World {
  readonly holdsSockets?: boolean;
  readonly hasKernelLock?: boolean;
  readonly platform?: "linux" | "darwin";
}

/** A process that uses the shared directory and increments the counter until stopped. */
interface User {
  readonly process: ModelProcess;
  readonly guest: ModelGuest;
  place: HostElection | undefined;
  added: number;
  isOver: boolean;
}

/** Runs processes that share a directory on a model machine, under a given schedule and faults. */
export class Exploration {
  readonly machine = new ModelMachine();
  readonly log = new ModelLog();
  readonly users: User[] = [];
  readonly #next: () => number;
  #isStopped = false;
  #drawn = 0;

  /** `next` returns random numbers in [0, 1), from which processes generate names. */
  constructor(next: () => number, world: World = {}) {
    const { holdsSockets = true, hasKernelLock = false, platform = "linux" } = world;
    this.#next = next;
    Object.assign(this.machine, { hasKernelLock, platform });
    for (const path of [dataDir, lockDirectory]) {
      this.machine.entries.set(path, { kind: "directory" });
    }
    if (!holdsSockets) this.machine.socketless.add(lockDirectory);
  }

  start(): User {
    const process = new ModelProcess(this.machine, this.users.length + 1, () => this.#draw());
    const guest = new ModelGuest(process, `${lockDirectory}/${localPortName}`, 1_000);
    const user: User = { process, guest, place: undefined, added: 0, isOver: false };
    this.users.push(user);
    void this.#use(user);
    return user;
  }

  inflict(fault: Fault, { process, place }: User): void {
    if (process.state === "dead") return;
    if (fault === "kill") process.kill();
    if (fault === "freeze") process.state = "frozen";
    if (fault === "continue") process.state = "runs";
    if (fault === "exhaust" || fault === "free") process.isOutOfDescriptors = fault === "exhaust";
    if (fault === "close") void place?.close();
    if (fault === "fail") void (place?.engine as unknown as ModelEngine | undefined)?.fail();
  }

  /** Runs one step of one process. Time advances only when no process is runnable. */
  async step(choose: (choices: number) => number = () => 0): Promise<boolean> {
    // Let the code run until it blocks again.
    await new Promise((resolve) => setImmediate(resolve));
    const canContinue = this.machine.step(choose);
    if (this.log.broken !== undefined) throw new Error(this.log.broken);
    return canContinue;
  }

  /** Runs steps in FIFO order until `isDone`. Throws if that takes longer than `withinMs`. */
  async settle(what: string, isDone: () => boolean, withinMs: number): Promise<number> {
    const sinceMs = this.machine.nowMs;
    for (let steps = 0; !isDone(); steps++) {
      const canContinue = (await this.step()) && steps < stepsMax;
      if (isDone() || (canContinue && this.machine.nowMs - sinceMs <= withinMs)) continue;
      throw new Error(
        `${what}: timed out after ${this.machine.nowMs - sinceMs} ms and ${steps} steps; processes: ${this.#waiting()}; files: ${this.#names().join(", ")}`,
      );
    }
    return this.machine.nowMs - sinceMs;
  }

  /** Runs steps in FIFO order for `durationMs`. */
  async watch(durationMs: number): Promise<void> {
    const untilMs = this.machine.nowMs + durationMs;
    while (this.machine.nowMs < untilMs && (await this.step()));
  }

  /** Clears all faults and checks that every live process, plus a new one, is served in time. */
  async recover(withinMs: number): Promise<number> {
    for (const user of this.users) {
      this.inflict("continue", user);
      this.inflict("free", user);
    }
    this.start();
    const living = this.users.filter(({ process, isOver }) => process.state === "runs" && !isOver);
    const before = living.map(({ added }) => added);
    const isServed = (): boolean =>
      living.every(({ added, isOver }, at) => isOver || added > before[at]!);
    const tookMs = await this.settle("all processes increment", isServed, withinMs);
    this.#isStopped = true;
    await this.settle("all processes close", () => living.every(({ isOver }) => isOver), withinMs);
    const { stored, acknowledged } = this.log;
    if (stored < acknowledged) throw new Error(`${acknowledged} acknowledged, ${stored} stored`);
    return tookMs;
  }

  #waiting(): string {
    const all = this.users.map(({ process, place, isOver, added }) => {
      const part = place === undefined ? "starts" : place.hosted ? "hosts" : "visits";
      return `${process.pid} ${process.state} ${isOver ? "left" : part} ${added}`;
    });
    return all.join(", ");
  }

  #names(): readonly string[] {
    return [...this.machine.entries.keys()].filter((name) => name.startsWith(`${lockDirectory}/`));
  }

  #draw(): string {
    this.#drawn += 1;
    const start = Math.floor(this.#next() * 0x1_0000_0000).toString(16);
    return start.padStart(8, "0") + this.#drawn.toString(16).padStart(8, "0");
  }

  async #use(user: User): Promise<void> {
    const { process } = user;
    try {
      const place = await HostElection.open({ dataDir }, modelDeps(process, this.log));
      user.place = place;
      while (!this.#isStopped && !place.isClosed) {
        await this.#add(user, place);
        await new Promise<void>((done) => process.system.clock.setTimer(pauseMs, done));
      }
      await user.guest.close();
      await place.close();
    } catch (error) {
      // A process that finds a frozen host is allowed to fail with these errors.
      const isExpected = isEngineError(error, "DATA_DIR_LOCKED") || isEngineError(error, "CLOSED");
      if (!isExpected)
        this.log.broken ??= `process ${process.pid} failed: ${(error as Error).stack}`;
    }
    user.isOver = true;
  }

  async #add(user: User, place: HostElection): Promise<void> {
    const hosted = place.hosted as unknown as Counter | undefined;
    const count = await (hosted ?? user.guest).add().catch(() => undefined);
    if (count === undefined) return;
    this.log.acknowledge(count);
    user.added += 1;
  }
}
