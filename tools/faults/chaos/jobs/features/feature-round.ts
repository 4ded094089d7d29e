import type { Calls } from "../../../../harness/index.ts";
import { RoundControl } from "../round-control.ts";
import type { RoundReport } from "../round-report.ts";
import type { Actor } from "./actor.ts";
import { Caller } from "./caller.ts";
import { type FeatureEntry, type FeatureEvent, RULES } from "./feature-events.ts";
import type { Fault, FeaturePlan } from "./feature-plan.ts";
import { featureReportOf } from "./feature-report.ts";
import { JournalIndex } from "./journal-index.ts";
import { PLAIN, QUEUES } from "./script.ts";
import { StoreHistory } from "./store-history.ts";

/** Real processes, or a simulation. */
export interface Stage {
  /** How often the journal is read. */
  readonly pollMs: number;
  /** The round is stuck if no handler has done anything for this long after the last fault. */
  readonly quietMsMax: number;
  now(): number;
  sleep(delayMs: number): Promise<void>;
  write(event: FeatureEvent): void;
  /** Returns the entries since the last call. */
  read(): FeatureEntry[];
  /** Calls the worker with this index. Without one, calls the process that no fault strikes. */
  actor(at?: number): Calls<Actor>;
  /** The `Site.worker` of each worker. */
  workerIds(): number[];
  /** Returns the index of the worker beside the store's host or leader, if there is one now. */
  findHost(): Promise<number | undefined>;
  /** Resolves when the fault is over. Unless it is a freeze or a block, the worker is a new one then. */
  strike(fault: Fault, at: number): Promise<void>;
  /** Ends the faults that the stage makes by itself. */
  calm(): void;
  /** Ends the planned failures. */
  repair(): void;
}

const retryMs = 200;
/** A repair runs the failed children of one step again, and their parents may have several. */
const repairsMax = 20;

/** Plays a plan on a stage, and judges the journal and the store's history. */
export class FeatureRound {
  readonly control: RoundControl;
  readonly #plan: FeaturePlan;
  readonly #stage: Stage;
  readonly #journal = new JournalIndex();
  readonly #caller: Caller;
  readonly #waiters = new Map<() => boolean, () => void>();
  readonly #calls = new Set<Promise<unknown>>();
  /** The last time at which the round itself has given the workers something to do. */
  #calmSinceMs = Number.POSITIVE_INFINITY;
  #isDrained = false;
  #cues = 0;
  #store: StoreHistory | undefined;

  constructor(plan: FeaturePlan, stage: Stage) {
    this.#plan = plan;
    this.#stage = stage;
    this.control = new RoundControl((delayMs) => stage.sleep(delayMs));
    this.#caller = new Caller({
      plan,
      journal: this.#journal,
      actor: (at) => stage.actor(at),
      write: (event) => stage.write(event),
      now: () => stage.now(),
      sleep: (delayMs) => stage.sleep(delayMs),
      when: (isMet) => this.#when(isMet),
      attempt: (call) => this.#attempt(call),
      persist: (call) => this.#persist(call),
      inBackground: (work) => this.control.inBackground(work),
    });
  }

  async run(): Promise<RoundReport> {
    const stage = this.#stage;
    const startMs = stage.now();
    void this.control.inBackground(this.#watchJournal());
    const cutShort = await this.control.run(this.#play());
    // The history usually shows why a round is stuck.
    this.#store ??= await this.#readStore().catch(() => undefined);
    this.#read();
    const evidence = { journal: this.#journal, store: this.#store, isDrained: this.#isDrained };
    return featureReportOf(evidence, cutShort, stage.now() - startMs);
  }

  async #play(): Promise<void> {
    const [plan, stage] = [this.#plan, this.#stage];
    await this.#persist(() => stage.actor().call("configure", plan.settings));
    await Promise.all(plan.workers.map((worker, at) => stage.actor(at).call("work", worker)));
    const tasks = plan.tasks.map((task) => this.#caller.perform(task));
    await Promise.all([...tasks, this.#inflictFaults()]);
    stage.calm();
    await this.#drain();
    stage.repair();
    for (let repairs = 0; repairs < repairsMax && (await this.#drain()) > 0; repairs++) {
      for (const queue of QUEUES) await this.#persist(() => stage.actor().call("retryAll", queue));
    }
    await Promise.all(this.#caller.followers);
    await this.#drain();
    this.#isDrained = true;
    await Promise.all(this.#calls);
    this.#store = await this.#readStore();
    await this.#checkKeys();
  }

  async #inflictFaults(): Promise<void> {
    const stage = this.#stage;
    for (const fault of this.#plan.faults) {
      await stage.sleep(fault.afterMs);
      const at = await this.control.until(() => this.#findTarget(fault));
      const worker = stage.workerIds()[at]!;
      stage.write({ kind: "struck", fault: `${fault.kind} ${fault.target}`, worker });
      await stage.strike(fault, at);
      if (fault.kind === "kill" || fault.kind === "restart")
        await stage.actor(at).call("work", this.#plan.workers[at]!);
    }
  }

  async #findTarget({ target }: Fault): Promise<number | undefined> {
    const stage = this.#stage;
    if (target !== "cue") {
      const host = await stage.findHost();
      if (host === undefined || target === "host") return host;
      return (host + 1) % this.#plan.workers.length;
    }
    const name = `cue${++this.#cues}`;
    await this.#caller.add({ ...PLAIN, name, attempts: 1, failures: 1, failure: "cue" }, -1);
    // Another fault may use up the cue's only attempt. The next call then adds a new one.
    const endMs = stage.now() + stage.quietMsMax / 4;
    const cued = () => this.#journal.all("cued").find(({ id }) => id === name);
    await this.control.until(() => cued() !== undefined || stage.now() > endMs || undefined);
    const at = stage.workerIds().indexOf(cued()?.worker ?? -1);
    return at === -1 ? undefined : at;
  }

  /** Waits until no job is unfinished, and returns the number of failed ones. */
  async #drain(): Promise<number> {
    const count = () => this.#persist(() => this.#stage.actor().call("counts"));
    this.#calmSinceMs = this.#stage.now();
    for (;;) {
      // The queues are counted at different moments, between which a job may add a child and end.
      const counts = (await count()).unfinished === 0 ? await count() : undefined;
      if (counts?.unfinished === 0) return counts.failed;
      await this.#stage.sleep(retryMs);
    }
  }

  async #checkKeys(): Promise<void> {
    const stage = this.#stage;
    await stage.actor().call("removeFinished");
    await Promise.all(
      this.#plan.workers.map((_, at) => stage.actor(at).call("closeWorkers", 5_000)),
    );
    // The keys of a dead worker stay until its lease ends.
    const endMs = stage.now() + stage.quietMsMax;
    this.#calmSinceMs = Number.POSITIVE_INFINITY;
    await this.control.untilNoKeys(
      () => stage.actor().call("leftoverKeys"),
      () => stage.now() > endMs,
    );
  }

  async #readStore(): Promise<StoreHistory> {
    return new StoreHistory(await this.#stage.actor().call("changes"));
  }

  async #watchJournal(): Promise<void> {
    const stage = this.#stage;
    const endMs = stage.now() + 10 * stage.quietMsMax;
    while (!this.control.signal.aborted) {
      this.#read();
      const quietMs = stage.now() - Math.max(this.#calmSinceMs, this.#journal.activeMs);
      if (quietMs > stage.quietMsMax)
        this.control.stop(RULES.ends, `no handler has run for ${stage.quietMsMax} ms`);
      if (stage.now() > endMs) this.control.stop(RULES.ends, "the round has not ended in time");
      await stage.sleep(stage.pollMs);
    }
  }

  #read(): void {
    const entries = this.#stage.read();
    for (const entry of entries) this.#journal.apply(entry);
    for (const [isMet, resolve] of entries.length > 0 ? this.#waiters : []) {
      if (isMet() && this.#waiters.delete(isMet)) resolve();
    }
  }

  async #when(isMet: () => boolean): Promise<void> {
    if (!isMet()) await new Promise<void>((resolve) => this.#waiters.set(isMet, resolve));
  }

  /** Never settles once the queues have drained, so that the store's history is final. */
  #attempt<T>(call: () => Promise<T>): Promise<{ value: T } | undefined> {
    if (this.#isDrained || this.control.signal.aborted) return new Promise(() => undefined);
    const outcome = call().then(
      (value) => ({ value }),
      (error) => {
        const { code = "", message } = Object(error);
        this.#stage.write({ kind: "reported", code, message });
        return undefined;
      },
    );
    this.#calls.add(outcome);
    return outcome.finally(() => this.#calls.delete(outcome));
  }

  async #persist<T>(call: () => Promise<T>): Promise<T> {
    for (; ; await this.#stage.sleep(retryMs)) {
      const outcome = await this.#attempt(call);
      if (outcome !== undefined) return outcome.value;
    }
  }
}
