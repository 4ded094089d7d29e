import { Prng } from "../../../harness/index.ts";
import { logUniformInteger, times } from "./draws.ts";

export const APIS = ["queue", "bullmq"] as const;
export type Api = (typeof APIS)[number];

/** The rounds of a seed, named after what fills the store. In `roomy` nothing does. */
export const ROUNDS = ["roomy", "backlog", "results", "errors"] as const;
/** Rounds with room, in which the application saturates its thread pool, or its cache expires. */
export const NEIGHBOR_ROUNDS = ["pool", "expiry"] as const;
export type Round = (typeof ROUNDS | typeof NEIGHBOR_ROUNDS)[number];

/** The default limit on a stored value. */
export const VALUE_BYTES_MAX = 1_048_576;

export interface PlannedJob {
  /** `j` and a number. It is the job's id if `hasOwnId`, and otherwise starts the payload. */
  readonly name: string;
  readonly hasOwnId: boolean;
  /** Sizes of the texts in UTF-8. JSON adds two quotes. Without a size, there is no result. */
  readonly dataBytes: number;
  readonly resultBytes: number | undefined;
  readonly errorBytes: number;
  /** The handler throws in this many attempts, and returns in the next. */
  readonly failures: number;
  readonly attempts: number;
  readonly backoffMs: number;
  readonly delayMs: number;
  readonly durationMs: number;
  /** Whether the handler ends at the next multiple of `durationMs`, together with others. */
  readonly endsInStep: boolean;
  readonly priority: number;
  /** Only `queue()` has groups. */
  readonly group: string | undefined;
  /** A cue sets off the next fault, and runs until that is over. So every fault meets a job. */
  readonly isCue: boolean;
}

/** Jobs that one process adds. */
export interface Wave {
  readonly jobs: readonly PlannedJob[];
  /** The index of a worker process. Without one, a process that runs no worker adds the jobs. */
  readonly from: number | undefined;
  readonly isBulk: boolean;
}

export type Fault = {
  readonly target: "host" | "guest";
  /** Added while the fault strikes, for a kill or a block starting `leadMs` earlier. */
  readonly wave: Wave;
  readonly leadMs: number;
} & (
  | { readonly kind: "kill" }
  /** The pool stays saturated for `forMs`, and until the wave has run and `writtenMib` are stored. */
  | { readonly kind: "pool"; readonly forMs: number; readonly writtenMib: number }
  /** Keys are written for `forMs`, so their number follows the speed of the machine. */
  | { readonly kind: "expiry"; readonly forMs: number; readonly keysMax: number }
  | {
      readonly kind: "block";
      readonly forMs: number;
      /** Whether the process computes, or waits in a synchronous call. */
      readonly computes: boolean;
      /** Whether the next fault may strike during this one. */
      readonly overlaps: boolean;
    }
);

export type Keep =
  | { readonly kind: "all" }
  | { readonly kind: "count"; readonly count: number }
  | { readonly kind: "age"; readonly seconds: number };

/** All that one round does. Only its timing is left to chance. */
export interface Plan {
  readonly api: Api;
  readonly round: Round;
  /** Whether the store never fills. */
  readonly hasRoom: boolean;
  readonly storeBytesMax: number;
  /** The concurrency of each worker process. */
  readonly slots: readonly number[];
  /** Whether only the first worker runs until the first fault. */
  readonly startsAlone: boolean;
  readonly groupConcurrency: number;
  readonly keep: { readonly completed: Keep; readonly failed: Keep };
  /** Added before the workers start. */
  readonly backlog: readonly Wave[];
  readonly faults: readonly Fault[];
}

export interface PlanOptions {
  readonly seed: number;
  readonly api: Api;
  readonly round: Round;
  /** Whether one block lasts 12 to 35 s, which is longer than a lease, instead of 1 to 3 s. */
  readonly hasLongBlock: boolean;
}

const kib = 1_024;
const mib = 1_024 * kib;
const roomyBytes = 512 * mib;

export function drawPlan(options: PlanOptions): Plan {
  return new Planner(options).plan();
}

export function replayCommand(
  options: PlanOptions | { seed: number; round: string; scale: string },
): string {
  const { seed, round } = options;
  const [api, isQuick] =
    "scale" in options
      ? ["queue", options.scale === "quick"]
      : [options.api, !options.hasLongBlock];
  return `npm run faults -- job-faults --seed ${seed} --api ${api} --round ${round}${isQuick ? " --quick" : ""}`;
}

export function jobsOf({ backlog, faults }: Plan): Map<string, PlannedJob> {
  const waves = [...backlog, ...faults.map(({ wave }) => wave)];
  return new Map(waves.flatMap(({ jobs }) => jobs.map((job) => [job.name, job])));
}

type Shape = Partial<Omit<PlannedJob, "name" | "hasOwnId">>;

/** Each round has a fixed core that reaches its purpose, among jobs that are drawn freely. */
class Planner {
  readonly #options: PlanOptions;
  readonly #random: Prng;
  readonly #slots: number[];
  readonly #storeBytesMax: number;
  #serial = 0;

  constructor(options: PlanOptions) {
    const { seed, api, round } = options;
    const random = new Prng(seed).split(`${api} ${round}`);
    this.#options = options;
    this.#random = random;
    const isRoomy = round === "roomy";
    const drawSlots = () => random.pick([1, 500, ...times(4, () => this.#size(1, 500))]);
    this.#slots = times(random.between(isRoomy ? 2 : 1, 3), drawSlots);
    // One claim must read more than a transaction returns. `queue()` needs many slots for that.
    // BullMQ claims in bulk only when jobs end, so its first claims must not empty the queue.
    if (isRoomy)
      this.#slots[0] = api === "queue" ? random.between(300, 500) : random.between(25, 50);
    const hasNeighbor = round === "pool" || round === "expiry";
    // Jobs must run while the cues hold their slots.
    if (hasNeighbor) this.#slots = times(random.between(2, 3), () => this.#size(5, 100));
    const quotaKib = round === "errors" ? 3_072 : random.between(3_072, 4_096);
    this.#storeBytesMax = isRoomy || hasNeighbor ? roomyBytes : quotaKib * kib;
  }

  plan(): Plan {
    const { api, round } = this.#options;
    const random = this.#random;
    const faults = this.#faults();
    const { sure, surplus } = this.#core();
    const jobs = [...sure];
    // A cue must be accepted, so it goes among the jobs that fit.
    for (const _ of faults) {
      const cue = { isCue: true, dataBytes: 100, resultBytes: 100, attempts: 20 };
      const at = random.between(Math.floor(sure.length / 4), sure.length);
      jobs.splice(at, 0, this.#job({ ...plain, ...cue }));
    }
    const all: Keep = { kind: "all" };
    return {
      api,
      round,
      hasRoom: this.#storeBytesMax === roomyBytes,
      storeBytesMax: this.#storeBytesMax,
      slots: this.#slots,
      startsAlone: round === "roomy" || random.chance(0.3),
      groupConcurrency: random.pick([1, 1, 2, 5]),
      keep: {
        completed: round === "results" ? all : this.#keep(),
        failed: round === "errors" ? all : this.#keep(),
      },
      backlog: [this.#wave(jobs), this.#wave(surplus)],
      faults,
    };
  }

  /** Returns the backlog: jobs that are sure to fit into the store, and jobs that may not. */
  #core(): { sure: PlannedJob[]; surplus: PlannedJob[] } {
    const random = this.#random;
    const quota = this.#storeBytesMax;
    const small = () => ({ dataBytes: this.#size(0, 200) });
    switch (this.#options.round) {
      case "roomy": {
        const alike = { ...plain, durationMs: 300, endsInStep: true, resultBytes: 10 };
        const dataBytes = random.between(60, 100) * kib;
        const large = this.#jobs(120, () => ({ ...alike, dataBytes }));
        // The second attempts have long records, and are claimed together.
        const retry = { ...alike, failures: 1, attempts: 2, errorBytes: 4 * kib };
        const count = this.#options.api === "queue" ? 600 : 60;
        const retried = this.#jobs(count, () => ({ ...retry, dataBytes: 2 * kib }));
        const sure = [...large, ...retried, ...this.#mixed(60)];
        return { sure, surplus: random.shuffle([...this.#atTheLimit(), ...this.#mixed(40)]) };
      }
      case "pool":
      case "expiry":
        return { sure: this.#mixed(60), surplus: [] };
      case "backlog": {
        const dataBytes = random.between(7, 10) * kib;
        const outage = () => ({
          dataBytes,
          resultBytes: this.#size(0, 200),
          errorBytes: this.#size(2 * kib, 10 * kib),
          ...(random.chance(0.9) && { failures: 1, attempts: random.between(2, 4) }),
        });
        const count = Math.ceil(quota / dataBytes);
        return {
          sure: this.#jobs(Math.floor(count / 3), outage),
          surplus: [...this.#jobs(count, outage), ...this.#mixed(20)],
        };
      }
      case "results": {
        const resultBytes = random.between(40, 100) * kib;
        const shape = () => ({ ...small(), resultBytes, failures: 0, attempts: 5 });
        const sure = this.#jobs(Math.ceil((2 * quota) / resultBytes), shape);
        const huge = this.#atTheLimit().filter(({ dataBytes }) => dataBytes < mib / 2);
        return { sure, surplus: random.shuffle([...huge, ...this.#mixed(20)]) };
      }
      case "errors": {
        // `queue()` keeps about 3 KB of an error, and BullMQ much more.
        const count = this.#options.api === "queue" ? 750 : 150;
        const doomed = () => {
          const attempts = random.pick([1, 1, 1, 2]);
          const errorBytes = this.#size(8 * kib, 100 * kib);
          return { ...small(), attempts, failures: attempts, errorBytes };
        };
        return { sure: this.#jobs(count, doomed), surplus: this.#mixed(10) };
      }
    }
  }

  #faults(): Fault[] {
    const random = this.#random;
    const { round, hasLongBlock } = this.#options;
    if (round === "pool" || round === "expiry") return this.#neighborFaults(round);
    const targets = this.#slots.length > 1 ? (["host", "guest"] as const) : (["host"] as const);
    const strikes = (["kill", "block"] as const).flatMap((kind) =>
      (round === "roomy" ? targets : [random.pick(targets)]).map((target) => ({ kind, target })),
    );
    const long = random.pick(strikes.filter(({ kind }) => kind === "block"));
    return random.shuffle(strikes).map((strike) => {
      const jobs = this.#mixed(random.between(10, 40));
      if (random.chance(0.5)) jobs.push(random.pick(this.#atTheLimit()));
      const common = { ...strike, wave: this.#wave(jobs), leadMs: random.between(0, 100) };
      if (strike.kind === "kill") return { ...common, kind: "kill" };
      const isLong = hasLongBlock && strike === long;
      return {
        ...common,
        kind: "block",
        forMs: isLong ? random.between(12_000, 35_000) : this.#size(1_000, 3_000),
        computes: random.chance(0.3),
        overlaps: random.chance(0.3),
      };
    });
  }

  /** A kill comes first in some rounds, so that the host is one that has taken over. */
  #neighborFaults(kind: "pool" | "expiry"): Fault[] {
    const random = this.#random;
    const isLong = this.#options.hasLongBlock;
    const common = () => {
      const jobs = this.#jobs(random.between(10, 40), () => ({ group: undefined }));
      return { target: "host", wave: this.#wave(jobs), leadMs: 0 } as const;
    };
    const kills: Fault[] = random.chance(0.5) ? [{ ...common(), kind: "kill" }] : [];
    const longMs = random.between(12_000, 35_000);
    if (kind === "expiry") {
      const keysMax = random.between(200_000, 400_000);
      return [...kills, { ...common(), kind, forMs: isLong ? longMs : 6_000, keysMax }];
    }
    const writtenMib = random.between(1, isLong ? 200 : 20);
    return [...kills, { ...common(), kind, forMs: isLong ? longMs : 2_000, writtenMib }];
  }

  /** Returns mostly small jobs, and a cluster of jobs with one larger size. */
  #mixed(count: number): PlannedJob[] {
    const bytes = this.#size(2 * kib, 100 * kib);
    const field = this.#random.pick(["dataBytes", "resultBytes", "errorBytes"]);
    const clustered = Math.floor(count / 3);
    return [
      ...this.#jobs(count - clustered, () => ({})),
      ...this.#jobs(clustered, () => ({ [field]: bytes })),
    ];
  }

  /** Returns jobs with empty texts, and with texts just below and beyond the limit. */
  #atTheLimit(): PlannedJob[] {
    const beyond = () => VALUE_BYTES_MAX + this.#size(1, mib);
    const succeeds = { failures: 0, attempts: 3 };
    const shapes: Shape[] = [
      { dataBytes: 0, resultBytes: 0, errorBytes: 0, failures: 1, attempts: 3 },
      { dataBytes: VALUE_BYTES_MAX - 2 },
      { dataBytes: this.#random.pick([VALUE_BYTES_MAX - 1, beyond()]) },
      { ...succeeds, resultBytes: VALUE_BYTES_MAX - 8 * kib },
      { ...succeeds, resultBytes: VALUE_BYTES_MAX - this.#size(2, 2 * kib) },
      { ...succeeds, resultBytes: beyond() },
      { errorBytes: beyond(), failures: 2, attempts: this.#random.between(2, 3) },
    ];
    return shapes.map((shape) => this.#job(shape));
  }

  #jobs(count: number, shape: () => Shape): PlannedJob[] {
    return times(count, () => this.#job(shape()));
  }

  #job(shape: Shape): PlannedJob {
    const random = this.#random;
    const sometimes = (chance: number, max: number) =>
      random.chance(chance) ? random.between(1, max) : 0;
    const slots = this.#slots.reduce((sum, count) => sum + count);
    const serial = ++this.#serial;
    const job = {
      name: `j${serial}`,
      dataBytes: this.#size(0, 2 * kib),
      resultBytes: random.chance(0.1) ? undefined : this.#size(0, 2 * kib),
      errorBytes: this.#size(0, 2 * kib),
      failures: sometimes(0.3, 3),
      attempts: random.between(1, 5),
      backoffMs: sometimes(0.5, 300),
      delayMs: sometimes(0.1, 1_500),
      durationMs: sometimes(0.5, Math.min(200, 2 * slots)),
      priority: sometimes(0.2, 5),
      group: random.chance(0.1) ? `g${Math.floor(serial / 30)}` : undefined,
      endsInStep: random.chance(0.3),
      isCue: false,
      ...shape,
    };
    const group = this.#options.api === "queue" ? job.group : undefined;
    return { ...job, group, hasOwnId: random.chance(0.3) || job.dataBytes < 16 };
  }

  #wave(jobs: readonly PlannedJob[]): Wave {
    const random = this.#random;
    const from = random.pick([undefined, ...this.#slots.keys()]);
    return { jobs, from, isBulk: random.chance(0.3) };
  }

  #keep(): Keep {
    const random = this.#random;
    return random.pick<Keep>([
      { kind: "all" },
      { kind: "all" },
      { kind: "count", count: 0 },
      { kind: "count", count: this.#size(1, 300) },
      { kind: "age", seconds: random.between(1, 3) },
    ]);
  }

  #size(min: number, max: number): number {
    return logUniformInteger(this.#random, min, max);
  }
}

/** Jobs of this shape stay next to each other in the queue. */
const plain: Shape = { failures: 0, backoffMs: 0, delayMs: 0, priority: 0, group: undefined };
