import assert from "node:assert/strict";
import type { Job } from "../../src/index.js";
import { parseEntryKey } from "../../src/store/journal-entry.js";
import type { LoadedJournal } from "../../src/store/read-journal.js";
import { Evaluation, type JobData, named, type Path, type Surroundings } from "./evaluate.js";
import type { Story } from "./story.js";

interface OpenCall {
  resolve(value: unknown): void;
  reject(error: unknown): void;
  form?: "one" | "all" | "settled" | undefined;
}

/**
 * Runs a handler once, in memory, on plain promises. The journal gives the order of the outcomes, and
 * says which calls failed or timed out. All values come from the story of what has really happened.
 */
export class Interpreter {
  /** The steps that the handler has called, with the path to each. */
  readonly effects = new Map<string, Path>();
  readonly #open = new Map<string, OpenCall>();
  readonly #losers = new Set<string>();
  #received = 0;

  constructor(
    readonly story: Story,
    readonly journal: LoadedJournal,
    readonly stories: ReadonlyMap<string, Story>,
  ) {}

  /** Resolves to the handler's result as JSON, or to the name of its error. */
  async run(): Promise<string> {
    let end = "no end";
    new Evaluation(this.#job(), this.#world()).run().then(
      (value) => (end = JSON.stringify(value)),
      (error) => (end = error.name),
    );
    const outcomes = [...this.journal.entries].filter(
      ([key, one]) => one.order && !key.endsWith("audit"),
    );
    for (const [key, { threw, message }] of outcomes.sort(([, a], [, b]) => a.order! - b.order!)) {
      await microtasks();
      const { kind, name } = parseEntryKey(key);
      const call = this.#open.get(name);
      assert(call, `the job has an outcome for ${key}, which a straight run has not reached`);
      this.#open.delete(name);
      const failure = { failure: "Declined", step: "StepFailedError" }[kind as string];
      if (threw === "cancellation") call.reject(named("JobCanceledError"));
      else if (threw) call.reject(named(failure ?? "JobFailedError"));
      else if (kind === "step") call.resolve(this.story.effects.get(name)?.at(-1)?.value);
      else if (kind === "children") call.resolve(this.#resultsOf(name, call));
      else if (kind === "signal") call.resolve(this.#signal(key, name));
      else call.resolve(message === undefined ? undefined : this.#nextMessage(name));
    }
    await microtasks();
    return end;
  }

  #signal(key: string, name: string): string | undefined {
    const hasCome = this.journal.steps.get(key)?.result !== undefined;
    assert(hasCome || !this.story.signals.has(name), `${name} has timed out although it was sent`);
    return hasCome ? `signal ${name}` : undefined;
  }

  #nextMessage(name: string): string {
    assert(!this.#losers.has(name), `${name} has taken a message after it had lost a race`);
    return `message ${this.#received++}`;
  }

  #resultsOf(name: string, { form }: OpenCall): unknown {
    const ended = [...(this.journal.children.get(name)?.ended.values() ?? [])];
    const results = ended.map(({ error }, at) => {
      if (error) return { status: "rejected", reason: named("JobFailedError") };
      const value = this.stories.get(`${this.story.data.name}/${name}/${at}`)!.returned;
      return form === "settled" ? { status: "fulfilled", value } : value;
    });
    return form === "one" ? results[0] : results;
  }

  #job(): Job<JobData> {
    const open = (name: string, form?: OpenCall["form"]) =>
      new Promise((resolve, reject) => this.#open.set(name, { resolve, reject, form }));
    const wait = (name: string) => open(name);
    return {
      ...{ data: this.story.data, sleep: wait, sleepUntil: wait, waitFor: wait, receive: wait },
      step(name: string, work: () => void) {
        work();
        return open(name);
      },
      child: (name: string) => open(name, "one"),
      children: (name: string, ...rest: unknown[]) => open(name, rest[2] ? "settled" : "all"),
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
