import { ParticipantProcess, type RoundSetup } from "./participant-process.ts";
import type { RoundControl } from "./round-control.ts";

/** The processes of a round, which share one directory. */
export class Crew<Role> {
  /** The current process of each worker in the plan. */
  readonly workers: ParticipantProcess<Role>[];
  /** Reads and adds jobs. It never hosts, and no fault strikes it. */
  readonly observer: ParticipantProcess<Role>;
  readonly #setup: RoundSetup;
  readonly #control: RoundControl;
  readonly #all: ParticipantProcess<Role>[] = [];

  constructor(setup: RoundSetup, workers: number, control: RoundControl) {
    this.#setup = setup;
    this.#control = control;
    this.workers = Array.from({ length: workers }, () => this.#spawn(true));
    this.observer = this.#spawn(false);
  }

  /** Starts a new process for a worker that is gone. */
  replace(at: number): void {
    this.workers[at] = this.#spawn(true);
  }

  /** Returns the index of the worker that hosts, unless the directory is between two hosts. */
  async findHost(): Promise<number | undefined> {
    const hostPid = await this.observer.hostPid();
    const host = this.workers.findIndex(({ pid }) => pid === hostPid);
    return host === -1 ? undefined : host;
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#all.map((each) => each.kill()));
  }

  #spawn(mayHost: boolean): ParticipantProcess<Role> {
    this.#control.signal.throwIfAborted();
    const spawned = new ParticipantProcess<Role>({ ...this.#setup, mayHost }, (message) =>
      this.#control.stop("no process stops by itself", message),
    );
    this.#all.push(spawned);
    return spawned;
  }
}
