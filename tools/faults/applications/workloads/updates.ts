import type { AppProcess } from "../app-process.ts";
import type { Scene } from "../scene.ts";

type Subject = "record" | "counter";
const subjects = ["record", "counter"] as const;

/** A contest ends when its processes have made this many updates on average. */
const fairShare = 24;

/** Increments a record and a counter, and checks that each increment counts once and gets its turn. */
export class Updates {
  readonly #scene: Scene;
  /** The results of the increments that were acknowledged. */
  readonly #results = { record: new Set<number>(), counter: new Set<number>() };
  /** The number of increments that were not refused. */
  readonly #possible = { record: 0, counter: 0 };
  readonly #subjects = new Map<AppProcess, ReturnType<typeof subjectsIn>>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async run(process: AppProcess): Promise<void> {
    while (await process.idle(2_000))
      await this.#increment(process, process.system.random.pick(subjects));
  }

  /** Lets `processes` increment without a pause. Each must get its turns. */
  startContest(processes: readonly AppProcess[], subject: Subject): void {
    const { world, troubles } = this.#scene;
    const shares = new Map(processes.map((process) => [process, 0]));
    const sinceMs = world.nowMs;
    let left = fairShare * processes.length;
    // A contest can be shorter than one preemption.
    const isPreempted = processes.some(({ system }) => system.machine.traits.preemption > 0);
    const judge = (): void => {
      const isDisturbed = troubles.calmMs(sinceMs, world.nowMs) < world.nowMs - sinceMs;
      if (isDisturbed || isPreempted || this.#scene.lastExitMs >= sinceMs) return;
      this.#scene.count(`${subject} contests`);
      // Additions do not compete, so a process's share shows only how long its round trips take.
      if (Math.min(...shares.values()) >= (subject === "record" ? fairShare / 4 : 1)) return;
      this.#scene.report(
        "turns",
        `the shares of a ${subject} were ${[...shares.values()].join(", ")}`,
      );
    };
    const compete = async (process: AppProcess): Promise<void> => {
      while (process.isActive && left > 0) {
        if (await this.#increment(process, subject)) shares.set(process, shares.get(process)! + 1);
        if (--left === 0) judge();
      }
    };
    // The first update of a process may have to open its connection and its session.
    let unready = processes.length;
    for (const process of processes) {
      process.tell(async () => {
        if (process.isActive) await this.#increment(process, subject);
        if (--unready === 0) for (const one of processes) one.tell(() => compete(one));
      });
    }
  }

  /** Compares the stored values, as `process` reads them, with the increments. */
  async check(process: AppProcess): Promise<void> {
    for (const subject of subjects) {
      const value = await subjectsIn(process)[subject].get();
      const [results, possible] = [this.#results[subject], this.#possible[subject]];
      if (value < Math.max(results.size, ...results) || value > possible) {
        const message = `the ${subject} is ${value} after ${results.size} to ${possible} increments`;
        this.#scene.report("once", message);
      }
    }
  }

  async #increment(process: AppProcess, subject: Subject): Promise<boolean> {
    if (!this.#subjects.has(process)) this.#subjects.set(process, subjectsIn(process));
    this.#possible[subject] += 1;
    const call = this.#subjects.get(process)![subject].increment();
    const result = await process.attempt(`an update of the ${subject}`, call);
    if (result.outcome === "rejected") this.#possible[subject] -= 1;
    if (result.outcome !== "done") return false;
    this.#scene.count("updates");
    if (this.#results[subject].has(result.value))
      this.#scene.report("once", `two increments made the ${subject} ${result.value}`);
    this.#results[subject].add(result.value);
    return true;
  }
}

function subjectsIn({ client, library }: AppProcess) {
  const records = library.records<number>(client, "records/");
  const counter = library.counter(client, "visits");
  return {
    record: {
      increment: () => records.update("hot", (value = 0) => value + 1),
      get: async () => (await records.get("hot")) ?? 0,
    },
    counter: { increment: () => counter.add(1), get: () => counter.get() },
  };
}
