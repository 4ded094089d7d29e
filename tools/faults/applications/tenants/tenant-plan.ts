import type { JobOptions, QueueSettings } from "d-engine/jobs";
import type { Prng } from "../../../../src/simulator/prng.ts";

/** What a handler does. It is the job's data. */
export interface Script {
  /** Unique, apart from the jobs of one version of a schedule. */
  readonly name: string;
  readonly workMs: number;
  /** How many attempts throw. */
  readonly failures: number;
  readonly ignoresAbort: boolean;
  readonly hasUndo: boolean;
  readonly wait: { readonly kind: "sleep" | "signal"; readonly forMs: number } | undefined;
  readonly children: readonly PlannedJob[];
  readonly resultBytes: number;
  readonly hook: Hook | undefined;
  /** The job's first run has its process killed this long after the handler's start or end. */
  readonly kill: { readonly after: "start" | "end"; readonly delayMs: number } | undefined;
}

/** What an `onComplete` function does, besides writing a receipt. */
export interface Hook {
  readonly reads: readonly string[];
  readonly writes: readonly string[];
  /** Whether it reads its accounts as one range. */
  readonly scans: boolean;
  readonly adds: PlannedJob | undefined;
}

export interface PlannedJob {
  readonly script: Script;
  readonly options: Pick<
    JobOptions,
    "group" | "priority" | "attempts" | "backoff" | "delayMs" | "timeoutMs"
  >;
  /** The time from the add to the deadline. */
  readonly deadlineInMs: number | undefined;
}

export interface PlannedSchedule {
  /** The expression is due at the seconds that are multiples of this. */
  readonly everySeconds: number;
  readonly timezone: string;
  readonly missed: "run" | "skip";
  readonly graceMs: number;
  readonly job: PlannedJob;
}

export type ScheduleChange = { readonly id: string } & (
  | { readonly kind: "schedule"; readonly schedule: PlannedSchedule }
  | { readonly kind: "pauseSchedule" | "resumeSchedule" | "removeSchedule" }
);

export type TenantAction =
  | { readonly kind: "add" | "addMany" | "addInTransaction"; readonly jobs: readonly PlannedJob[] }
  | { readonly kind: "cancel" | "retry" }
  | { readonly kind: "configure"; readonly settings: QueueSettings }
  | {
      readonly kind: "pause" | "fillQueue" | "fillStore" | "closeWorker" | "closeAllWorkers";
      readonly forMs: number;
    }
  | {
      readonly kind: "changeSchedules";
      readonly changes: readonly ScheduleChange[];
      readonly isInTransaction: boolean;
    };

/** What the processes of an application with many tenants do to their queue. */
export interface TenantPlan {
  readonly settings: QueueSettings;
  readonly hasOnFailed: boolean;
  /** The chance that a process runs a worker. */
  readonly workerShare: number;
  /** In the order of their times, which count from the start of the run. */
  readonly actions: readonly { readonly atMs: number; readonly action: TenantAction }[];
}

export interface TenantTerms {
  /** The period of the actions. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly actions: number;
  /** The times of planned faults. Some actions come just before them. */
  readonly faultsAtMs: readonly number[];
  readonly mayFillStore: boolean;
}

export const ACCOUNTS = ["account/hot", "account/x", "account/y"];
/** One name is a prefix of another, and one needs escaping. */
const groups = ["a", "a/b", "ä %"];
/** A parent keeps its slot while it waits, so children in its group could never start. */
const childGroups = ["kids", "more kids"];

export function drawTenantPlan(random: Prng, terms: TenantTerms): TenantPlan {
  const drawer = new Drawer(random, terms);
  const times = Array.from({ length: terms.actions }, (_, at) => {
    if (at < 2) return terms.fromMs + random.uniform(0, 500);
    return terms.faultsAtMs.length > 0 && random.chance(0.3)
      ? Math.max(terms.fromMs, random.pick(terms.faultsAtMs) - random.logUniform(0.5, 300))
      : random.uniform(terms.fromMs, terms.toMs);
  });
  return {
    settings: {
      group: drawer.groupLimits(),
      ...(random.chance(0.1) && { concurrency: random.between(2, 5) }),
      ...(random.chance(0.1) && { rate: { max: random.between(3, 10), perMs: 500 } }),
      ...(random.chance(0.3) && { keep: { completed: { count: 2 }, failed: { count: 2 } } }),
    },
    hasOnFailed: random.chance(0.6),
    workerShare: random.pick([0.5, 0.8, 1]),
    actions: times
      .sort((a, b) => a - b)
      .flatMap((atMs) => drawer.actionsFrom(atMs))
      .sort((a, b) => a.atMs - b.atMs),
  };
}

type Feature =
  | ("group" | "rate" | "deadline" | "hook" | "children")
  | ("wait" | "failure" | "undo" | "long" | "kill");

/** Each plan leaves some features out, and so has more of the others. */
class Drawer {
  readonly #random: Prng;
  readonly #groups: readonly string[];
  readonly #chances: Readonly<Record<Feature, number>>;
  readonly #weights;
  readonly #schedules = new Map<string, PlannedSchedule>();
  #jobs = 0;

  constructor(random: Prng, { mayFillStore }: TenantTerms) {
    const maybe = (value: number, chance = 0.6) => (random.chance(chance) ? value : 0);
    this.#random = random;
    this.#groups = groups.slice(0, random.between(1, groups.length));
    this.#chances = {
      group: random.pick([0.3, 0.8, 1]),
      rate: maybe(0.7),
      deadline: maybe(random.pick([0.2, 0.6]), 0.7),
      hook: maybe(random.pick([0.3, 1]), 0.7),
      children: maybe(0.15),
      wait: maybe(0.2),
      failure: maybe(0.25),
      undo: maybe(0.3),
      long: maybe(0.12),
      kill: maybe(0.04, 0.4),
    };
    this.#weights = {
      add: 5,
      addMany: 4,
      addInTransaction: maybe(2),
      cancel: maybe(4),
      retry: maybe(2),
      configure: maybe(3),
      pause: maybe(0.7),
      fillQueue: maybe(1, 0.3),
      fillStore: mayFillStore ? 1.5 : 0,
      closeWorker: maybe(2),
      closeAllWorkers: maybe(1.5, 0.4),
      changeSchedules: maybe(8),
      burst: maybe(2),
      backlog: maybe(1, 0.4),
    };
  }

  groupLimits(): NonNullable<QueueSettings["group"]> {
    const random = this.#random;
    const rate = { max: random.between(1, 4), perMs: random.pick([100, 400, 1_000, 2_500]) };
    return {
      concurrency: random.pick([1, 1, 2, 3, 5]),
      rate: random.chance(this.#chances.rate) ? rate : null,
    };
  }

  /** Draws an action, or a few that meet each other. */
  actionsFrom(atMs: number): TenantPlan["actions"] {
    const random = this.#random;
    const kind = random.weighted(this.#weights);
    if (kind === "burst") {
      // Jobs with hooks end together, and so share a commit. One may be canceled just then.
      const workMs = random.pick([0, 20]);
      const jobs = Array.from({ length: random.between(3, 12) }, () => {
        const job = this.#job("job", workMs);
        const plain = { hasUndo: false, wait: undefined, children: [], hook: this.#hook(true) };
        const { group: _, ...options } = job.options;
        return { ...job, options, script: { ...job.script, ...plain } };
      });
      return [
        { atMs, action: { kind: "addMany", jobs } },
        { atMs: atMs + workMs + random.logUniform(0.5, 30), action: { kind: "cancel" } },
      ];
    }
    if (kind !== "backlog") return [{ atMs, action: this.#action(kind) }];
    // The limits change while a group waits behind long jobs.
    const group = random.pick(this.#groups);
    const jobs = Array.from({ length: random.between(3, 5) }, () => {
      const job = this.#job("job", random.uniform(2_500, 5_000));
      return { ...job, options: { ...job.options, group } };
    });
    return [
      { atMs, action: { kind: "addMany", jobs } },
      { atMs: atMs + random.logUniform(1, 1_000), action: this.#action("configure") },
    ];
  }

  #action(kind: TenantAction["kind"]): TenantAction {
    const random = this.#random;
    if (kind === "cancel" || kind === "retry") return { kind };
    if (kind === "configure") return { kind, settings: { group: this.groupLimits() } };
    if (kind === "add" || kind === "addMany" || kind === "addInTransaction") {
      const workMs = random.chance(0.4) ? random.pick([0, 20]) : undefined;
      const length = random.between(1, 7);
      return { kind, jobs: Array.from({ length }, () => this.#job("job", workMs)) };
    }
    if (kind === "closeAllWorkers") return { kind, forMs: random.uniform(500, 6_000) };
    if (kind !== "changeSchedules") return { kind, forMs: random.logUniform(100, 6_000) };
    const isInTransaction = random.chance(0.35);
    const length = isInTransaction ? random.between(1, 3) : 1;
    return { kind, isInTransaction, changes: Array.from({ length }, () => this.#scheduleChange()) };
  }

  #scheduleChange(): ScheduleChange {
    const random = this.#random;
    const id = random.pick(["ann", "ann/2"]);
    const last = this.#schedules.get(id);
    const weights = { same: 3, other: 3, pauseSchedule: 1.5, resumeSchedule: 2, removeSchedule: 1 };
    const kind = last === undefined ? "other" : random.weighted(weights);
    if (kind !== "same" && kind !== "other") return { kind, id };
    if (kind === "other") {
      this.#schedules.set(id, {
        everySeconds: random.pick([1, 2, 3, 5]),
        timezone: random.chance(0.8) ? "UTC" : "Europe/Berlin",
        missed: random.pick(["run", "skip"]),
        graceMs: random.pick([300, 300, 2_500, 60_000]),
        job: this.#job("scheduled", random.logUniform(0.1, 50)),
      });
    }
    return { kind: "schedule", id, schedule: this.#schedules.get(id)! };
  }

  /** Only a job that a program adds has further jobs. */
  #job(role: "job" | "child" | "follow-up" | "scheduled", workMs?: number): PlannedJob {
    const random = this.#random;
    const has = (what: Feature) => random.chance(this.#chances[what]);
    const name = `${role} ${++this.#jobs}`;
    const children = role === "job" && has("children") ? random.between(1, 4) : 0;
    const childWorkMs = random.chance(0.5) ? 5 : undefined;
    const script: Script = {
      name,
      workMs: workMs ?? (has("long") ? random.uniform(2_000, 8_000) : random.logUniform(0.1, 400)),
      failures: has("failure") ? random.between(1, 3) : 0,
      ignoresAbort: random.chance(0.2),
      hasUndo: has("undo"),
      wait: has("wait")
        ? { kind: random.pick(["sleep", "signal"]), forMs: Math.ceil(random.logUniform(5, 6_000)) }
        : undefined,
      children: Array.from({ length: children }, () => this.#job("child", childWorkMs)),
      resultBytes: random.chance(0.1) ? 3_000 : 0,
      hook: has("hook") ? this.#hook(role === "job") : undefined,
      kill:
        role !== "scheduled" && has("kill")
          ? { after: random.pick(["start", "end"]), delayMs: random.logUniform(0.01, 30) }
          : undefined,
    };
    const isTimed = role !== "scheduled";
    const options = {
      ...(has("group") && { group: random.pick(role === "child" ? childGroups : this.#groups) }),
      priority: random.pick([0, 0, 1]),
      attempts: random.pick([1, 3, 5]),
      backoff: { fixedMs: Math.ceil(random.logUniform(1, 2_000)) },
      ...(isTimed && random.chance(0.08) && { delayMs: random.between(1, 3_000) }),
      ...(random.chance(0.05) && { timeoutMs: random.between(50, 3_000) }),
    };
    const deadlineInMs = random.chance(0.05) ? -100 : Math.ceil(random.logUniform(10, 12_000));
    return { script, options, deadlineInMs: isTimed && has("deadline") ? deadlineInMs : undefined };
  }

  #hook(mayAdd: boolean): Hook {
    const random = this.#random;
    const [hot, x, y] = ACCOUNTS as [string, string, string];
    const access = random.pick([
      { reads: [], writes: [] },
      { reads: [hot], writes: [hot] },
      // Together, these two are a write skew.
      { reads: [x], writes: [y] },
      { reads: [y], writes: [x] },
      { reads: [], writes: [x] },
    ]);
    const adds = mayAdd && random.chance(0.2) ? this.#job("follow-up") : undefined;
    return { ...access, scans: random.chance(0.15), adds };
  }
}
