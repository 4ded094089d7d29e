import { isEngineError } from "@d-engine/core";
import { localPortName } from "@d-engine/server/internal";
import { HostElection } from "../host-election.js";
import {
  type Counter,
  type ModelEngine,
  ModelGuest,
  ModelLog,
  modelPorts,
} from "./model-engine.js";
import { ModelMachine } from "./model-machine.js";
import { ModelProcess } from "./model-process.js";

const dataDir = "/data";
const lockDirectory = `${dataDir}/lock`;
const pauseMs = 100;
/** Somebody who takes so many has no pause in what he repeats. */
const stepsMax = 20_000;

/** What happens to a process, besides its turns. */
export type Fault = "kill" | "freeze" | "continue" | "close" | "fail" | "exhaust" | "free";

/** The kind of machine. */
export interface World {
  readonly holdsSockets?: boolean;
  readonly hasKernelLock?: boolean;
  readonly platform?: "linux" | "darwin";
}

/** A user of the shared directory: it adds to the counter for as long as it is wanted. */
interface User {
  readonly process: ModelProcess;
  readonly guest: ModelGuest;
  place: HostElection | undefined;
  added: number;
  isOver: boolean;
}

/** Processes that share a directory on a model machine, whose turns and faults a schedule decides. */
export class Exploration {
  readonly machine = new ModelMachine();
  readonly log = new ModelLog();
  readonly users: User[] = [];
  readonly #next: () => number;
  #isStopped = false;
  #drawn = 0;

  /** `next`: numbers from 0 to 1, for the names that processes draw. */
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

  /** One step of some process; time passes when nobody has anything else to do. */
  async step(choose: (choices: number) => number = () => 0): Promise<boolean> {
    // All that the code does before it waits again.
    await new Promise((resolve) => setImmediate(resolve));
    const goesOn = this.machine.step(choose);
    if (this.log.broken !== undefined) throw new Error(this.log.broken);
    return goesOn;
  }

  /** Lets everybody go on in turn until `isDone`; throws when that takes more than so much time. */
  async settle(what: string, isDone: () => boolean, withinMs: number): Promise<number> {
    const sinceMs = this.machine.nowMs;
    for (let steps = 0; !isDone(); steps++) {
      const goesOn = (await this.step()) && steps < stepsMax;
      if (isDone() || (goesOn && this.machine.nowMs - sinceMs <= withinMs)) continue;
      throw new Error(
        `${what}: not within ${this.machine.nowMs - sinceMs} ms, ${steps} steps; left ${this.#waiting()}; there is ${this.#names().join(", ")}`,
      );
    }
    return this.machine.nowMs - sinceMs;
  }

  /** Lets everybody go on in turn for so long. */
  async watch(durationMs: number): Promise<void> {
    const untilMs = this.machine.nowMs + durationMs;
    while (this.machine.nowMs < untilMs && (await this.step()));
  }

  /** Nothing more goes wrong: everybody who lives is served soon, and so is who comes after them. */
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
    const tookMs = await this.settle("everybody adds", isServed, withinMs);
    this.#isStopped = true;
    await this.settle("everybody leaves", () => living.every(({ isOver }) => isOver), withinMs);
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
      const place = await HostElection.open({ dataDir }, modelPorts(process, this.log));
      user.place = place;
      while (!this.#isStopped && !place.isClosed) {
        await this.#add(user, place);
        await new Promise<void>((done) => process.system.clock.setTimer(pauseMs, done));
      }
      await user.guest.close();
      await place.close();
    } catch (error) {
      // Whoever finds a host that is frozen is told so, and may give up.
      const isTold = isEngineError(error, "DATA_DIR_LOCKED") || isEngineError(error, "CLOSED");
      if (!isTold) this.log.broken ??= `process ${process.pid} failed: ${(error as Error).stack}`;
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
