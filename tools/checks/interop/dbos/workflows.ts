import { once } from "node:events";
import { expect } from "vitest";

/** The calls of a workflow that both systems have. */
export interface Flow {
  readonly data: string;
  step<Value>(
    name: string,
    work: (context: { readonly attempt: number; readonly signal: AbortSignal }) => Value,
    options?: { readonly attempts?: number; readonly timeoutMs?: number },
  ): Promise<unknown>;
  sleepUntil(name: string, dateMs: number): Promise<void>;
  waitFor(name: string, options: { readonly timeoutMs: number }): Promise<unknown>;
  receive(name: string, options: { readonly timeoutMs: number }): Promise<unknown>;
  /** Runs the same workflow once for each item. */
  children(name: string, items: readonly string[]): Promise<PromiseSettledResult<unknown>[]>;
}

/** A started workflow, seen from outside. */
export interface Run {
  send(name: string, value: string): Promise<unknown>;
  post(value: string, messageId: string): Promise<unknown>;
  cancel(): Promise<unknown>;
  retryFrom(step: string): Promise<unknown>;
  result(): Promise<unknown>;
}

/** Stands for the services that steps call. */
export class Effects {
  readonly all: string[] = [];

  add(effect: string): string {
    this.all.push(effect);
    return effect;
  }

  fail(effect: string, code = "DOWN"): never {
    throw Object.assign(new Error(this.add(`${effect} fails`)), { code });
  }

  async until(effect: string): Promise<void> {
    await expect.poll(() => this.all).toContain(effect);
  }
}

export interface Workflow {
  readonly title: string;
  handle(flow: Flow, effects: Effects): Promise<unknown>;
  drive?(run: Run, effects: Effects): Promise<unknown>;
  readonly expected: {
    readonly effects: readonly string[];
    readonly result?: unknown;
    readonly error?: unknown;
  };
  /** Compares the effects in alphabetical order. */
  readonly isParallel?: boolean;
}

const short = { timeoutMs: 50 };
const day = { timeoutMs: 86_400_000 };

async function saga(flow: Flow, effects: Effects): Promise<unknown> {
  await flow.step("quote", () => effects.add("quote"));
  await flow.step("charge", () => effects.add("charge"), { attempts: 5 });
  try {
    const ship = () =>
      effects.all.includes("restock") ? effects.add("ship") : effects.fail("ship");
    return await flow.step("ship", ship, { attempts: 2 });
  } catch (error) {
    await flow.step("refund", () => effects.add("refund"), { attempts: 20 });
    throw error;
  }
}
const refunded = ["quote", "charge", "ship fails", "ship fails", "refund"];

export const WORKFLOWS: readonly Workflow[] = [
  {
    title: "a saga refunds once, after the last attempt to ship",
    handle: saga,
    expected: { effects: refunded, error: expect.stringContaining("ship fails") },
  },
  {
    title: "a retry from a step keeps only the steps before it",
    handle: saga,
    async drive(run, effects) {
      await expect(run.result()).rejects.toThrow("ship fails");
      effects.add("restock");
      await run.retryFrom("charge");
    },
    expected: { effects: [...refunded, "restock", "charge", "ship"], result: "ship" },
  },
  {
    title: "each step has its own attempts",
    async handle(flow, effects) {
      for (const name of ["a", "b", "c"]) {
        await flow.step(
          name,
          ({ attempt }) => (attempt < 3 ? effects.fail(name) : effects.add(name)),
          { attempts: 3 },
        );
      }
      return "done";
    },
    expected: {
      effects: ["a", "b", "c"].flatMap((name) => [`${name} fails`, `${name} fails`, name]),
      result: "done",
    },
  },
  {
    title: "a fallback does not try the first provider again after a wait",
    async handle(flow, effects) {
      const paid = await flow
        .step("card", () => effects.fail("card", "DECLINED"))
        .catch(({ code }) => flow.step("invoice", () => effects.add(`invoice, card ${code}`)));
      await flow.waitFor("objection", short);
      await flow.step("receipt", () => effects.add("receipt"));
      return paid;
    },
    expected: {
      effects: ["card fails", "invoice, card DECLINED", "receipt"],
      result: "invoice, card DECLINED",
    },
  },
  {
    title: "a fan-out finishes the other children when one fails",
    async handle(flow, effects) {
      const { data } = flow;
      const resize = () => (data === "b" ? effects.fail(data) : effects.add(data));
      if (data !== "") return await flow.step("resize", resize, { attempts: 2 });
      const outcomes = await flow.children("photos", ["a", "b", "c"]);
      return outcomes.map((one) => (one.status === "fulfilled" ? one.value : null));
    },
    isParallel: true,
    expected: { effects: ["a", "b fails", "b fails", "c"], result: ["a", null, "c"] },
  },
  {
    title: "a step is not repeated when the step beside it is",
    handle: (flow, effects) =>
      Promise.all([
        flow.step(
          "flight",
          ({ attempt }) => (attempt < 2 ? effects.fail("flight") : effects.add("flight")),
          { attempts: 2 },
        ),
        flow.step("hotel", () => effects.add("hotel")),
      ]),
    isParallel: true,
    expected: { effects: ["flight", "flight fails", "hotel"], result: ["flight", "hotel"] },
  },
  {
    title: "a reminder loop ends with the answer",
    async handle(flow, effects) {
      for (let round = 0; ; round++) {
        const answer = await flow.receive(`answer-${round}`, round < 2 ? short : day);
        if (answer !== undefined) return answer;
        await flow.step(`remind-${round}`, () => effects.add(`remind ${round}`));
      }
    },
    drive: (run, effects) => effects.until("remind 1").then(() => run.post("yes", "hook")),
    expected: { effects: ["remind 0", "remind 1"], result: "yes" },
  },
  {
    title: "a chat gets its messages in order, and a repeated message id once",
    async handle(flow, effects) {
      for (let count = 0; ; count++) {
        const text = await flow.receive(`message-${count}`, day);
        if (text === "bye") return count;
        await flow.step(`reply-${count}`, () => effects.add(`re: ${text}`));
      }
    },
    async drive(run, effects) {
      await run.post("hi", "hi");
      await effects.until("re: hi");
      for (const text of ["hi", "help", "help", "thanks", "bye"]) await run.post(text, text);
    },
    expected: { effects: ["re: hi", "re: help", "re: thanks"], result: 3 },
  },
  {
    title: "an approval that has timed out is escalated, and a late one changes nothing",
    async handle(flow, effects) {
      const approver = await flow.waitFor("manager", short);
      if (approver !== undefined) return approver;
      await flow.step("escalate", () => effects.add("escalate"));
      return await flow.waitFor("director", day);
    },
    async drive(run, effects) {
      await effects.until("escalate");
      await run.send("manager", "ann");
      await run.send("director", "bob");
    },
    expected: { effects: ["escalate"], result: "bob" },
  },
  {
    title: "a step that times out is aborted and tried again",
    handle: (flow, effects) =>
      flow.step(
        "fetch",
        async ({ attempt, signal }) => {
          if (attempt > 1) return effects.add("fetch");
          await once(signal, "abort");
          return effects.fail("aborted fetch");
        },
        { attempts: 2, ...short },
      ),
    expected: { effects: ["aborted fetch fails", "fetch"], result: "fetch" },
  },
  {
    title: "a sleep lasts until its date, and a past date is over",
    async handle(flow, effects) {
      const dueMs = Number(await flow.step("plan", () => Date.now() + 300));
      await flow.sleepUntil("preview", dueMs - day.timeoutMs);
      await flow.sleepUntil("launch", dueMs);
      return await flow.step("publish", () => effects.add(Date.now() < dueMs ? "early" : "due"));
    },
    expected: { effects: ["due"], result: "due" },
  },
  {
    title: "a cancellation aborts the running step, and no further step runs",
    async handle(flow, effects) {
      try {
        await flow.step("export", async ({ signal }) => {
          effects.add("export");
          await once(signal, "abort");
          effects.fail("aborted export");
        });
      } finally {
        // Reports the refusal, so that the test need not wait for nothing to happen.
        await flow.step("mail", () => effects.add("mail")).catch(() => effects.add("no mail"));
      }
    },
    async drive(run, effects) {
      await effects.until("export");
      await run.cancel();
      await effects.until("no mail");
    },
    expected: {
      effects: ["export", "aborted export fails", "no mail"],
      error: expect.stringMatching(/cancel/),
    },
  },
];
