import type { Held } from "d-engine/coordination";
import type { AppProcess } from "../app-process.ts";
import type { Scene } from "../scene.ts";

/** The default TTL of a lock, and a second for its holder to notice the loss. */
export const LEASE_MS = 11_000;
const holdMsMax = 1_500;
/** Seven other processes may be ahead, and the leases of dead ones may have to expire. */
const waitMsMax = 8 * holdMsMax + 2 * LEASE_MS;

interface Hold {
  readonly process: AppProcess;
  readonly held: Held;
  isOver: boolean;
}

/** Takes a lock and a leadership, and checks that each has one holder, who loses it only by its fault. */
export class Locks {
  readonly #scene: Scene;
  readonly #latest = new Map<string, Hold>();
  readonly #candidates = new Set<AppProcess>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async runLocks(process: AppProcess): Promise<void> {
    const { client, library, system } = process;
    while (await process.idle(3_000)) {
      const work = process.sleep.bind(process, system.random.logUniform(1, holdMsMax));
      const call = library.withLock(client, "lock", (lock) => this.#hold(process, lock, work));
      const mayFail = ({ code }: { readonly code: string }) => code === "LOCK_LOST";
      await process.attempt("withLock", call, { withinMs: waitMsMax, mayFail });
    }
  }

  async runLeader(process: AppProcess): Promise<void> {
    this.#candidates.add(process);
    await process.library.runAsLeader(process.client, "leader", (held) => {
      const aborted = new Promise((resolve) => held.signal.addEventListener("abort", resolve));
      return this.#hold(process, held, () => (held.signal.aborted ? Promise.resolve() : aborted));
    });
    if (process.mustWork) this.#scene.report("progress", `${process.name} no longer waits to lead`);
  }

  get unfinished(): string | undefined {
    const hasCandidate = [...this.#candidates].some(({ state }) => state === "running");
    const leader = this.#latest.get("leader");
    const hasLeader = leader?.isOver === false && leader.process.state === "running";
    return hasCandidate && !hasLeader ? "no process leads" : undefined;
  }

  async #hold(process: AppProcess, held: Held, work: () => Promise<unknown>): Promise<void> {
    const scene = this.#scene;
    const hold = { process, held, isOver: false };
    const what = `${process.name} with token ${held.token} of the ${held.name}`;
    const previous = this.#latest.get(held.name);
    process.note(`holds the ${held.name} with token ${held.token}`);
    scene.count("holds");
    if (held.isHeld) {
      if (previous !== undefined && (previous.held.token >= held.token || this.#isAtWork(previous)))
        scene.report("exclusion", `${what} began beside ${previous.process.name}`);
      this.#latest.set(held.name, hold);
    }
    await work();
    hold.isOver = true;
    if (held.isHeld) {
      if (this.#latest.get(held.name) !== hold)
        scene.report("exclusion", `${what} outlasted its turn`);
    } else if (process.mustWork && !this.#mayLose(process, holdMsMax)) {
      scene.report("neighbor", `${what} lost it: ${held.signal.reason?.message}`);
    }
  }

  /** A process that stands still cannot learn of its loss in time. */
  #isAtWork({ process, held, isOver }: Hold): boolean {
    if (isOver || held.signal.aborted || process.state === "ended") return false;
    return !this.#mayLose(process, 0);
  }

  #mayLose({ system, nowMs }: AppProcess, marginMs: number): boolean {
    return this.#scene.troubles.excuseLoss(system, nowMs - LEASE_MS - marginMs, nowMs);
  }
}
