import { type Calls, Prng } from "../../../../harness/index.ts";
import { logUniformInteger } from "../draws.ts";
import type { Actor } from "./actor.ts";
import { type FeatureEvent, keyOf } from "./feature-events.ts";
import type { FeaturePlan, Task } from "./feature-plan.ts";
import type { JournalIndex } from "./journal-index.ts";
import {
  type ChildrenOperation,
  childName,
  DAY_MS,
  type Operation,
  type QueueName,
  type Script,
  signalsOf,
} from "./script.ts";

/** What a `Caller` needs from its round. */
export interface CallerSetup {
  readonly plan: FeaturePlan;
  readonly journal: JournalIndex;
  /** Calls the worker with this index. Without one, calls the process that no fault strikes. */
  actor(at?: number): Calls<Actor>;
  write(event: FeatureEvent): void;
  now(): number;
  sleep(delayMs: number): Promise<void>;
  /** Resolves once the journal makes `isMet` true, which may be never. */
  when(isMet: () => boolean): Promise<void>;
  /** Resolves to what the call returns, or to `undefined` if it rejects. */
  attempt<T>(call: () => Promise<T>): Promise<{ value: T } | undefined>;
  /** Repeats a call until it resolves. */
  persist<T>(call: () => Promise<T>): Promise<T>;
  inBackground(work: Promise<void>): Promise<void>;
}

const pollMs = 200;

/** Plays the program that adds jobs, sends signals, cancels and repairs, from any process. */
export class Caller {
  /** Each resolves when its job has finished. */
  readonly followers: Promise<void>[] = [];
  readonly #round: CallerSetup;
  readonly #random: Prng;
  #sends = 0;

  constructor(round: CallerSetup) {
    this.#round = round;
    this.#random = new Prng(round.plan.seed).split("caller");
  }

  /** Resolves once the task has added all its jobs. What they need later follows in the background. */
  async perform(task: Task): Promise<void> {
    const round = this.#round;
    await round.sleep(task.atMs);
    switch (task.kind) {
      case "job":
        await this.add(task.script, this.#random.pick([0, 0, 1]));
        return this.#attend(task.script, task.isCanceled);
      case "batch": {
        const added = await round.attempt(() => this.#anyone().call("addBatch", task.scripts));
        for (const [at, { id }] of (added?.value ?? []).entries())
          round.write({ kind: "added", name: task.scripts[at]!.name, id });
        return;
      }
      case "dedupe":
        for (const burst of task.bursts) {
          await Promise.all(
            burst.map((_, at) => this.#addDeduped(burst.slice(at), task.debounceMs)),
          );
          await this.#dawdle(600);
        }
        return;
      case "retryAll":
        return void (await round.attempt(() => this.#anyone().call("retryAll", task.queue)));
      case "runAllNow":
        return await this.#hurry(task.queue, null);
    }
  }

  async add(script: Script, priority: number): Promise<void> {
    await this.#round.persist(() => this.#anyone().call("addOnce", script, priority));
    this.#round.write({ kind: "added", name: script.name, id: script.name });
  }

  /** Adds the first of the scripts. */
  async #addDeduped([script, ...later]: Script[], debounceMs: number | undefined): Promise<void> {
    const round = this.#round;
    const notBeforeMs = round.now() + (debounceMs ?? 0);
    const add = () => this.#anyone().call("addDeduped", script!, debounceMs ?? null);
    const { id, added } = (await round.attempt(add))?.value ?? {};
    if (id === undefined) return;
    const followedBy = later.map(({ name }) => name);
    round.write({
      kind: "added",
      name: script!.name,
      id,
      followedBy,
      ...(added && { notBeforeMs }),
    });
  }

  #attend({ name: id, stages, reportsProgress }: Script, isCanceled: boolean): void {
    const round = this.#round;
    const random = this.#random;
    const operations = stages.flat();
    const stories = operations.flatMap((operation) => {
      if (operation.kind === "sleep" && operation.forMs === DAY_MS)
        return this.#wake(id, operation);
      if (operation.kind === "children" && random.chance(0.3))
        return this.#cancelChild(id, operation);
      // The signals of a race are sent at nearly the same time.
      const cue = this.#cueOf(id, operation);
      return signalsOf(operation).map((name) => this.#signal(id, operation, name, cue));
    });
    if (isCanceled) stories.push(this.#cancel(id, random.pick(operations)));
    for (const story of stories) void round.inBackground(story);
    if (!reportsProgress) return;
    const follow = () => round.actor().call("follow", id, round.plan.keepsCompleted);
    this.followers.push(round.inBackground(round.persist(follow)));
  }

  /** Resolves when it is time to send: before the wait, during it, at its deadline or after it. */
  async #cueOf(id: string, operation: Operation): Promise<void> {
    if (operation.kind !== "wait" && operation.kind !== "race") return;
    const { journal, when, sleep } = this.#round;
    const key = keyOf(id, operation.name);
    const limitMs = operation.kind === "wait" ? operation.timeoutMs : operation.sleepMs;
    const timed = Number(limitMs !== undefined);
    const moment = this.#random.weighted({ before: 1, during: 3, due: 3 * timed, after: timed });
    if (moment === "before") return;
    await when(() => (moment === "after" ? journal.got : journal.reached).has(key));
    if (moment === "due") await sleep(Math.max(0, limitMs! + this.#random.between(-30, 10)));
    else await this.#dawdle(500);
  }

  async #signal(id: string, operation: Operation, name: string, cue: Promise<void>): Promise<void> {
    const { journal, when } = this.#round;
    const key = keyOf(id, operation.name);
    const mayTimeOut = operation.kind === "wait" && operation.timeoutMs !== undefined;
    const reaches = () => journal.reached.get(key)?.length ?? 0;
    const send = () => this.#send(id, name, mayTimeOut);
    await cue;
    for (;;) {
      const before = reaches();
      const outcomes = await Promise.all(this.#random.chance(0.3) ? [send(), send()] : [send()]);
      if (outcomes.includes(true)) return;
      // A failed job refuses signals, and reaches its wait again once it is retried.
      if (outcomes.includes("unknown")) await this.#round.sleep(pollMs);
      else await when(() => reaches() > before && !journal.got.has(key));
    }
  }

  async #send(id: string, name: string, mayTimeOut: boolean): Promise<boolean | "unknown"> {
    const key = keyOf(id, name);
    const value = `${key}@${++this.#sends}`;
    const inTransaction = this.#random.chance(0.5);
    const send = () => this.#anyone().call("send", id, { name, value }, inTransaction);
    const outcome = (await this.#round.attempt(send))?.value ?? "unknown";
    this.#round.write({ kind: "sent", id, key, value, inTransaction, mayTimeOut, outcome });
    return outcome;
  }

  /** Ends a sleep of a day. Repairs at other times could hide a job that is stuck. */
  async #wake(id: string, { name }: Operation): Promise<void> {
    const round = this.#round;
    const key = keyOf(id, name);
    await round.when(() => round.journal.reached.has(key));
    while (!round.journal.got.has(key)) {
      const waits = await round.persist(() => round.actor().call("waitsOf", id));
      if (waits === null) return;
      if (waits.includes(name)) await this.#hurry("main", this.#random.pick([id, null, null]));
      await round.sleep(pollMs);
    }
  }

  async #hurry(queue: QueueName, id: string | null): Promise<void> {
    const round = this.#round;
    const fromMs = round.now();
    const done = await round.attempt(() => this.#anyone().call("runNow", queue, id));
    round.write({ kind: "hurried", queue, fromMs, isKnown: done !== undefined });
  }

  async #cancel(id: string, { name }: Operation): Promise<void> {
    const { journal, when } = this.#round;
    await when(() => journal.reached.has(keyOf(id, name)));
    await this.#cancelSoon("main", id, true);
  }

  async #cancelChild(id: string, operation: Operation & ChildrenOperation): Promise<void> {
    const { journal, when } = this.#round;
    const name = childName(id, operation.name, this.#random.below(operation.count));
    await when(() => journal.idsByName.has(name));
    await this.#cancelSoon(operation.queue, journal.idsByName.get(name)!, false);
  }

  async #cancelSoon(queue: QueueName, id: string, orRemove: boolean): Promise<void> {
    const how = { inTransaction: this.#random.chance(0.5), orRemove };
    await this.#dawdle(orRemove ? 1_500 : 100);
    this.#round.write({ kind: "canceling", id });
    const round = this.#round;
    await round.persist(() => this.#anyone().call("cancel", queue, id, how));
  }

  #dawdle(maxMs: number): Promise<void> {
    return this.#round.sleep(logUniformInteger(this.#random, 0, maxMs));
  }

  #anyone(): Calls<Actor> {
    return this.#round.actor(this.#random.pick([undefined, ...this.#round.plan.workers.keys()]));
  }
}
