import type { Job, StepContext } from "../../../src/jobs/index.ts";
import type { Program, StepNode } from "./program.ts";

export interface JobData {
  /** Unique. That of a child is made of its parent's. */
  name: string;
  program: Program;
}

/** The values that a branch has seen so far, as JSON, by the name of their node. */
export type Path = Readonly<Record<string, string>>;

/** All that a handler does apart from calling its job. */
export interface Surroundings {
  readonly audits: boolean;
  now(): number;
  effect(name: string, step: StepNode, path: Path, context: StepContext): unknown;
  /** Has the signal `name`, or a message, sent to the job. Only the first call for a name counts. */
  request(kind: "signal" | "receive", name: string, afterMs: number): void;
  /** Returns the same date in each run. */
  date(name: string, inMs: number): number;
  work(ms: number): Promise<void>;
  mayThrow(name: string, times: number): void;
  saw(name: string, json: string): void;
  /** Called when a race is decided, with the calls that were in it directly. */
  decided(names: string[]): void;
}

const quickStep: StepNode = { kind: "step", ms: 1, failures: 0 };
export const STEP_TIMEOUT_MS = 500;

/** Runs a program as a handler. It adds no promises of its own, so the job sees those of ordinary code. */
export class Evaluation {
  constructor(
    readonly job: Job<JobData>,
    readonly world: Surroundings,
  ) {}

  async run(): Promise<unknown> {
    try {
      return await this.#evaluate(this.job.data.program, "p", {});
    } catch (error) {
      if ((error as Error).name !== "JobCanceledError") throw error;
      return await this.#evaluate(quickStep, "undo", {});
    }
  }

  #evaluate(node: Program, name: string, path: Path): Promise<unknown> {
    const { job, world } = this;
    const each = (parts: Program[]) =>
      parts.map((part, at) => this.#evaluate(part, `${name}.${at}`, path));
    switch (node.kind) {
      case "step": {
        const { attempts, hangs } = node;
        const options = {
          ...(attempts && { attempts }),
          ...(hangs && { timeoutMs: STEP_TIMEOUT_MS }),
        };
        return job.step(name, (context) => world.effect(name, node, path, context), options);
      }
      case "sleep":
        if (node.form === "date") return job.sleepUntil(name, world.date(name, node.ms));
        return job.sleep(
          name,
          node.form === "delay" ? node.ms : world.date(name, node.ms) - world.now(),
        );
      case "signal":
      case "receive": {
        const { kind, sentAfterMs, ...options } = node;
        if (sentAfterMs !== undefined) world.request(kind, name, sentAfterMs);
        return kind === "signal" ? job.waitFor(name, options) : job.receive(name, options);
      }
      case "ask": {
        const ask = () => job.step(`${name}.ask`, () => world.request("signal", name, 0));
        return Promise.all([job.waitFor(name), world.work(node.ms).then(ask)]);
      }
      case "children":
        return this.#children(node, name);
      case "all":
        return Promise.all(each(node.parts));
      case "allSettled":
        return Promise.allSettled(each(node.parts)).then(valuesOf);
      case "race":
        return Promise.race(each(node.parts)).finally(() =>
          world.decided(node.parts.flatMap((part, at) => directCalls(part, `${name}.${at}`))),
        );
      case "then":
        return this.#evaluate(node.body, `${name}.0`, path).then((value) => {
          const longer = this.#see(path, `${name}.0`, value);
          return node.next ? this.#evaluate(node.next, `${name}.1`, longer) : [name, value];
        });
      default:
        return this.#block(node, name, path);
    }
  }

  async #block(node: Program, name: string, start: Path): Promise<unknown> {
    const { job, world } = this;
    let path = start;
    const values: unknown[] = [];
    const run = async (part: Program, at: number) => {
      values.push(await this.#evaluate(part, `${name}.${at}`, path));
      path = this.#see(path, `${name}.${at}`, values.at(-1));
      return [...path[`${name}.${at}`]!].reduce((sum, char) => sum + char.charCodeAt(0), 0);
    };
    if (node.kind === "sequence")
      for (const [at, part] of node.parts.entries()) await run(part, at);
    else if (node.kind === "if") {
      const at = 1 + ((await run(node.parts[0]!, 0)) % 2);
      await run(node.parts[at]!, at);
    } else if (node.kind === "loop") {
      for (let at = 0; at < node.times; at++) if ((await run(node.body, at)) % 4 === 0) break;
    } else if (node.kind === "again") {
      for (let left = node.times; values.length === 0;) {
        await run(node.body, 0).catch((error) => {
          if (--left === 0 || error.name !== "Declined") throw error;
        });
      }
    } else if (node.kind === "try") {
      try {
        await run(node.body, 0);
      } catch (error) {
        const why = reasonOf(error);
        path = this.#see(path, `${name}.0`, why);
        await run(node.fallback, 1);
        // A step without `attempts` would run again, as it always has.
        if (!node.rethrows || !why.endsWith("FailedError")) return values;
        // Likewise, `retry` guards failed children only if the step that undoes them has `attempts`.
        await run({ ...quickStep, attempts: 1 }, 2);
        throw error;
      }
    } else if (node.kind === "work") {
      await world.work(node.ms);
      if (node.next) await run(node.next, 0);
    } else if (node.kind === "throw") world.mayThrow(name, node.times);
    else if (world.audits) await job.step(`${name}.audit`, () => undefined);
    return values;
  }

  #children({ form, programs }: Program & { kind: "children" }, name: string): Promise<unknown> {
    const { job } = this;
    const options = { attempts: 2, backoff: { fixedMs: 20 } };
    const jobs = programs.map((program, at) => {
      return { data: { name: `${job.data.name}/${name}/${at}`, program }, ...options };
    });
    if (form === "one") return job.child(name, "q", jobs[0]!.data, options);
    if (form === "all") return job.children(name, "q", jobs);
    return job.children(name, "q", jobs, { allSettled: true }).then(valuesOf);
  }

  #see(path: Path, name: string, value: unknown): Path {
    const json = JSON.stringify(value ?? null);
    this.world.saw(name, json);
    return { ...path, [name]: json };
  }
}

function directCalls(node: Program, name: string): string[] {
  return node.kind === "then" && !node.next ? directCalls(node.body, `${name}.0`) : [name];
}

/** Rethrows the errors that no program plans for, such as that of a lost job. */
function reasonOf(error: unknown): string {
  const { name } = error as Error;
  if (["Declined", "StepFailedError", "JobFailedError"].includes(name)) return name;
  throw error;
}

function valuesOf(outcomes: PromiseSettledResult<unknown>[]): unknown[] {
  return outcomes.map((one) => (one.status === "fulfilled" ? one.value : reasonOf(one.reason)));
}

export function named(name: string): Error {
  return Object.assign(new Error("planned"), { name });
}
