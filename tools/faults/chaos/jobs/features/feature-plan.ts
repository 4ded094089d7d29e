import type { QueueSettings } from "d-engine/jobs";
import { Prng } from "../../../../harness/index.ts";
import { times } from "../draws.ts";
import {
  DAY_MS,
  type Operation,
  PLAIN,
  QUEUES,
  type QueueName,
  type Script,
  ScriptWriter,
} from "./script.ts";

export interface FeatureOptions {
  readonly seed: number;
  readonly round: "features";
  readonly scale: keyof typeof scales;
}

export interface WorkerPlan {
  readonly concurrency: number;
  readonly batchSize: number;
  readonly ttlMs: number | undefined;
  /** Applies to one queue, in real processes. */
  readonly isolated?: { readonly queue: QueueName; readonly isolation: "thread" | "process" };
}

export interface Fault {
  readonly kind: "kill" | "freeze" | "block" | "restart";
  /** `cue` is the worker that runs the only attempt of a job which is added for this fault. */
  readonly target: "host" | "guest" | "cue";
  /** The time since the previous fault. */
  readonly afterMs: number;
  /** How long a freeze or block lasts, or a closing worker waits for its jobs. */
  readonly forMs: number;
}

/** Something that starts at a time of the round. */
export type Task = { readonly atMs: number } & (
  | { readonly kind: "job"; readonly script: Script; readonly isCanceled: boolean }
  | { readonly kind: "batch"; readonly scripts: readonly Script[] }
  | {
      readonly kind: "dedupe";
      /** The scripts of a burst are added at once. */
      readonly bursts: readonly (readonly Script[])[];
      readonly debounceMs: number | undefined;
    }
  | { readonly kind: "retryAll" | "runAllNow"; readonly queue: QueueName }
);

export interface FeaturePlan {
  readonly seed: number;
  readonly workers: readonly WorkerPlan[];
  readonly settings: QueueSettings;
  readonly keepsCompleted: boolean;
  readonly tasks: readonly Task[];
  readonly faults: readonly Fault[];
}

/** `jobs` and `faults` count those that are drawn freely, beside a fixed core. */
const scales = {
  simulated: { jobs: 3, children: [2, 8], keys: 2, faults: 1, spreadMs: 5_000, stallMs: 2_500 },
  quick: { jobs: 20, children: [100, 300], keys: 5, faults: 0, spreadMs: 5_000, stallMs: 2_000 },
  full: {
    jobs: 100,
    children: [200, 1_200],
    keys: 20,
    faults: 10,
    spreadMs: 20_000,
    stallMs: 12_000,
  },
} as const;

export function drawFeaturePlan(options: FeatureOptions): FeaturePlan {
  return new FeaturePlanner(options).plan();
}

class FeaturePlanner {
  readonly #options: FeatureOptions;
  readonly #scale: (typeof scales)[keyof typeof scales];
  readonly #random: Prng;
  readonly #writer: ScriptWriter;
  #serial = 0;

  constructor(options: FeatureOptions) {
    this.#options = options;
    this.#scale = scales[options.scale];
    this.#random = new Prng(options.seed).split("features");
    this.#writer = new ScriptWriter(this.#random);
  }

  plan(): FeaturePlan {
    const [random, writer, scale] = [this.#random, this.#writer, this.#scale];
    const keepsCompleted = random.chance(0.7);
    const some = (max: number) => random.between(Math.ceil(max / 2), max);
    const repairs = times(random.between(0, 3), (): Task => {
      const kind = random.pick(["retryAll", "runAllNow"] as const);
      return { kind, queue: random.pick(QUEUES), atMs: this.#time() };
    });
    return {
      seed: this.#options.seed,
      workers: times(random.between(2, 3), (at) => this.#worker(at)),
      settings: {
        concurrency: random.chance(0.3) ? writer.size(4, 50) : null,
        groupConcurrency: random.pick([1, 1, 3]),
        keep: { completed: { count: keepsCompleted ? 100_000 : writer.size(0, 100) } },
      },
      keepsCompleted,
      tasks: [
        ...this.#core(),
        ...times(some(scale.jobs), () => this.#job(this.#stages(), {}, random.chance(0.1))),
        ...times(some(scale.keys), () => this.#dedupe()),
        ...times(some(scale.keys), () => this.#batch()),
        ...repairs,
      ],
      faults: this.#faults(),
    };
  }

  #worker(at: number): WorkerPlan {
    const [random, writer] = [this.#random, this.#writer];
    const queue = random.pick(["main", "main", "side"] as const);
    const isolation = random.pick(["thread", "process"] as const);
    const { scale } = this.#options;
    return {
      concurrency: writer.size(at === 0 ? 5 : 1, 100),
      batchSize: writer.size(1, 100),
      ttlMs: scale === "simulated" || random.chance(0.6) ? writer.size(1_000, 2_000) : undefined,
      ...(at === 1 && scale !== "simulated" && { isolated: { queue, isolation } }),
    };
  }

  /** Returns jobs that reach each feature, whatever else is drawn. */
  #core(): Task[] {
    const [random, writer] = [this.#random, this.#writer];
    const [fewest, most] = this.#scale.children;
    const doomed = { attempts: 2, failures: 2, failsAfter: 1 };
    const timeoutMs = writer.size(300, 800);
    const orphans = () => writer.size(1, fewest * 2.5);
    return [
      this.#job([[writer.step()], [writer.children(random.between(fewest, most), 1)]]),
      this.#job([[writer.children(1, 2, "one")], [writer.children(2, 2, "all"), writer.step()]]),
      this.#job([[writer.children(orphans(), 1, "endless")]], {}, true),
      this.#job([[writer.children(orphans(), 1, "abandoned")], [writer.step()]]),
      this.#job([[writer.step()]], { ...doomed, failure: "throw" }),
      this.#job([[writer.step(0)]], { ...doomed, failure: "timeout", timeoutMs }),
      this.#job([[writer.step()], [writer.sleep(DAY_MS)]]),
      this.#job([[writer.retryLater(true)], [writer.step(300)], [writer.retryLater(false)]], {
        reportsProgress: true,
      }),
      this.#job([[writer.wait(writer.size(50, 500))], [writer.race()], [writer.sleep()]]),
      // Beside a step, a race is decided in the slot. The sleep makes the job replay it.
      this.#job([[writer.race(), writer.race(), writer.step(700)], [writer.sleep(50)]]),
      // The step keeps the job in its slot, so the signal often comes just before the job is parked.
      this.#job(times(3, () => [writer.wait(undefined), writer.step(random.between(50, 300))])),
    ];
  }

  #stages(): Operation[][] {
    const [random, writer] = [this.#random, this.#writer];
    const draws = {
      step: () => writer.step(),
      sleep: () => writer.sleep(),
      wait: () => writer.wait(random.chance(0.5) ? writer.size(0, 1_000) : undefined),
      race: () => writer.race(),
      children: () => writer.children(writer.size(1, this.#scale.children[0] / 4 + 2), 1),
    };
    const draw = () =>
      draws[random.weighted({ step: 8, sleep: 2, wait: 4, race: 1, children: 2 })]();
    return times(random.between(1, 4), () => {
      if (random.chance(0.08)) return [writer.retryLater(random.chance(0.2))];
      return times(random.pick([1, 1, 2, 4]), draw);
    });
  }

  #job(stages: Operation[][], shape?: Partial<Script>, isCanceled = false): Task {
    const script = this.#writer.script(this.#name(), stages, shape);
    return { kind: "job", script, isCanceled, atMs: this.#time() };
  }

  #batch(): Task {
    const writer = this.#writer;
    const scripts = times(writer.size(1, this.#scale.jobs), () => writer.script(this.#name(), []));
    return { kind: "batch", scripts, atMs: this.#time() };
  }

  #dedupe(): Task {
    const [random, writer] = [this.#random, this.#writer];
    const dedupe = this.#name();
    // A job that fails for good gives up its key, so these never do.
    const shape = { dedupe, attempts: PLAIN.attempts, failure: "throw" } as const;
    // New data keeps the options of the job that it replaces.
    const backoff = { backoffMs: writer.size(0, 400), computesBackoff: random.chance(0.4) };
    const script = () => {
      const stages = times(random.between(0, 2), () => [
        random.chance(0.8) ? writer.step() : writer.sleep(writer.size(0, 200)),
      ]);
      const failures = random.pick([0, 0, 1]);
      return writer.script(this.#name(), stages, { ...shape, ...backoff, failures });
    };
    const bursts = times(random.between(3, 8), () => times(random.pick([1, 1, 3]), script));
    const debounceMs = random.chance(0.5) ? writer.size(20, 300) : undefined;
    return { kind: "dedupe", bursts, debounceMs, atMs: this.#time() };
  }

  #faults(): Fault[] {
    const random = this.#random;
    const { faults, spreadMs, stallMs } = this.#scale;
    const target = () => random.pick(["host", "guest"] as const);
    const strikes: Pick<Fault, "kind" | "target">[] = [
      { kind: "kill", target: "host" },
      { kind: "kill", target: "guest" },
      { kind: "kill", target: "cue" },
      { kind: random.pick(["freeze", "freeze", "block"] as const), target: target() },
      { kind: "restart", target: target() },
      ...times(random.between(0, faults), () => {
        return {
          kind: random.weighted({ kill: 6, freeze: 1, block: 1, restart: 2 }),
          target: target(),
        };
      }),
    ];
    return random.shuffle(strikes).map((strike) => ({
      ...strike,
      afterMs: random.between(0, Math.floor((1.5 * spreadMs) / strikes.length)),
      forMs:
        strike.kind === "restart" ? this.#writer.size(0, 500) : this.#writer.size(1_200, stallMs),
    }));
  }

  #time(): number {
    return this.#random.between(0, this.#scale.spreadMs);
  }

  #name(): string {
    return `j${++this.#serial}`;
  }
}
