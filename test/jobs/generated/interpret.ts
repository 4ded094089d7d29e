import assert from "node:assert/strict";
import type { Job } from "../../../src/jobs/index.ts";
import { Evaluation, type JobData, named, type Path, type Surroundings } from "./evaluate.ts";
import type { Delivery, Story } from "./story.ts";

interface OpenCall {
  resolve(value: unknown): void;
  reject(error: unknown): void;
  kind: "step" | "sleep" | "signal" | "receive" | "one" | "all" | "settled";
}

/**
 * Runs a handler once, in memory, on plain promises. It never reads the journal. The order of the outcomes is
 * the one in which the real handler has got them, and all values come from the story of what has happened.
 */
export class Interpreter {
  /** The steps that the handler has called, with the path to each. */
  readonly effects = new Map<string, Path>();
  readonly #open = new Map<string, OpenCall>();
  readonly #losers = new Set<string>();
  #received = 0;

  constructor(
    readonly story: Story,
    readonly stories: ReadonlyMap<string, Story>,
  ) {}

  /** Resolves to the handler's result as JSON, or to the name of its error. */
  async run(): Promise<string> {
    let end = "no end";
    new Evaluation(this.#job(), this.#world()).run().then(
      (value) => (end = JSON.stringify(value)),
      (error) => (end = error.name),
    );
    const { ending, beforeEffect } = this.story;
    // A branch that has lost a race may have got further in an earlier run.
    const late = beforeEffect.filter((one) => !ending.some(({ name }) => name === one.name));
    for (const got of [...ending, ...late].filter(({ name }) => !name.endsWith("audit"))) {
      await microtasks();
      const call = this.#open.get(got.name);
      if (call === undefined && late.includes(got)) continue;
      assert(
        call,
        `the handler has got an outcome for ${got.name}, which a straight run has not reached`,
      );
      this.#open.delete(got.name);
      if (got.error) call.reject(named(got.error));
      else call.resolve(this.#valueOf(got, call));
    }
    await microtasks();
    return end;
  }

  #valueOf({ name, value }: Delivery, call: OpenCall): unknown {
    if (call.kind === "step") return this.story.effects.get(name)?.at(-1)?.value;
    if (call.kind === "receive") return value === undefined ? value : this.#nextMessage(name);
    if (call.kind === "sleep") return undefined;
    if (call.kind !== "signal") return this.#resultsOf(name, call, value);
    assert(value || !this.story.signals.has(name), `${name} has timed out although it was sent`);
    return value && `signal ${name}`;
  }

  #nextMessage(name: string): string {
    assert(!this.#losers.has(name), `${name} has taken a message after it had lost a race`);
    return `message ${this.#received++}`;
  }

  #resultsOf(name: string, { kind }: OpenCall, got: unknown): unknown {
    const resultOf = (at: number) =>
      this.stories.get(`${this.story.data.name}/${name}/${at}`)!.returned;
    if (kind === "one") return resultOf(0);
    return (got as PromiseSettledResult<unknown>[]).map((one, at) => {
      if (kind === "all") return resultOf(at);
      if (one.status === "fulfilled") return { status: "fulfilled", value: resultOf(at) };
      return { status: "rejected", reason: named("JobFailedError") };
    });
  }

  #job(): Job<JobData> {
    const open = (kind: OpenCall["kind"]) => (name: string) =>
      new Promise((resolve, reject) => this.#open.set(name, { resolve, reject, kind }));
    return {
      ...{ data: this.story.data, sleep: open("sleep"), sleepUntil: open("sleep") },
      ...{ waitFor: open("signal"), receive: open("receive"), child: open("one") },
      step(name: string, work: () => void) {
        work();
        return open("step")(name);
      },
      children: (name: string, ...rest: unknown[]) => open(rest[2] ? "settled" : "all")(name),
    } as never;
  }

  #world(): Surroundings {
    const nothing = () => 0;
    return {
      ...{ audits: false, now: nothing, date: nothing, request: nothing, mayThrow: nothing },
      saw: nothing,
      work: () => Promise.resolve(),
      effect: (name, _, path) => this.effects.set(name, path),
      decided: (names) => names.map((name) => this.#losers.add(name)),
    };
  }
}

/** Outlasts the longest chain of promises in a program. */
async function microtasks(): Promise<void> {
  for (let count = 0; count < 100; count++) await undefined;
}
