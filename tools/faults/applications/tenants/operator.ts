import type { Transaction } from "d-engine/coordination";
import type { Queue, QueueSettings } from "d-engine/jobs";
import { optionsOf } from "./handler.ts";
import type { Call, Journal } from "./journal.ts";
import { FILLER, type Recorder } from "./recorder.ts";
import { type CallEnd, QUEUE_NAME, type Site } from "./site.ts";
import type { PlannedJob, PlannedSchedule, ScheduleChange, Script } from "./tenant-plan.ts";

/** The refusals of a full store and of a full queue. */
const refusals = ["DISK_FULL", "RATE_LIMITED"];
const filler = new Uint8Array(50_000);

export function cronOf({ everySeconds }: PlannedSchedule): string {
  return `*/${everySeconds} * * * * *`;
}

/** Makes the calls of one process, and records those that the checks need. */
export class Operator {
  readonly site: Site;
  readonly jobs: Queue<Script, string>;
  readonly #journal: Journal;

  constructor(site: Site, journal: Journal) {
    this.site = site;
    this.jobs = site.library.queue<Script, string>(site.client, QUEUE_NAME);
    this.#journal = journal;
  }

  async add(how: "add" | "addMany" | "addInTransaction", all: readonly PlannedJob[]) {
    const { site, jobs } = this;
    const send = (part: readonly PlannedJob[], call: Promise<unknown>) =>
      this.#record(
        this.#journal.adds,
        part,
        `${how} of ${part.map(({ script }) => script.name)}`,
        call,
      );
    if (how === "add") {
      for (const one of all)
        if (site.isRunning) await send([one], jobs.add(one.script, optionsOf(site, one)));
    } else if (how === "addMany") {
      await send(
        all,
        jobs.addMany(all.map((one) => ({ data: one.script, ...optionsOf(site, one) }))),
      );
    } else {
      const work = async (tx: Transaction): Promise<void> => {
        for (const one of all) await jobs.add(one.script, { ...optionsOf(site, one), tx });
      };
      await send(all, site.library.transact(site.client, work));
    }
  }

  async cancel(id: string): Promise<void> {
    await this.#record(this.#journal.cancels, id, `cancel of ${id}`, this.jobs.cancel(id));
  }

  async retry(id: string): Promise<void> {
    await this.attempt(`retry of ${id}`, this.jobs.retry(id));
  }

  configure(settings: QueueSettings): Promise<CallEnd> {
    return this.attempt(`configure ${JSON.stringify(settings)}`, this.jobs.configure(settings));
  }

  changeSchedules(changes: readonly ScheduleChange[], isInTransaction: boolean): Promise<CallEnd> {
    const { library, client } = this.site;
    const work = async (tx?: Transaction): Promise<void> => {
      for (const change of changes) await this.#changeSchedule(change, tx && { tx });
    };
    const what = changes.map(({ kind, id }) => `${kind} ${id}`).join(", ");
    const call = isInTransaction ? library.transact(client, work) : work();
    return this.#record(this.#journal.scheduleCalls, changes, what, call);
  }

  /** Writes until the store refuses. It waits for the recorder, which the store's short history could leave behind. */
  async fillStore(recorder: Recorder): Promise<void> {
    const { site } = this;
    for (let at = 0; site.isRunning; at++) {
      const put = site.client.put(FILLER + at, filler);
      if ((await site.attempt("a filler", put, refusals)).outcome !== "done") return;
      await recorder.reach(site, (await put).revision);
    }
  }

  /** Deletes one value at a time, because the history keeps deleted values too. Resolves to whether all are gone. */
  async freeStore(recorder: Recorder): Promise<boolean> {
    const { site } = this;
    while (site.isRunning) {
      const listing = site.client.range({ prefix: FILLER }, { keysOnly: true, limit: 1 });
      if ((await site.attempt("a listing", listing, [])).outcome !== "done") break;
      const { entries, revision } = await listing;
      if (entries[0] === undefined) return true;
      await recorder.reach(site, revision);
      if (site.isRunning) await site.attempt("a deletion", site.client.delete(entries[0].key), []);
    }
    return false;
  }

  async attempt(what: string, call: Promise<unknown>): Promise<CallEnd> {
    this.site.note(`sends ${what}`);
    const end = await this.site.attempt(what, call, refusals);
    this.site.note(`${what} is ${end.outcome}`);
    return end;
  }

  #changeSchedule(change: ScheduleChange, options: { tx: Transaction } | undefined) {
    if (change.kind !== "schedule") return this.jobs[change.kind](change.id, options);
    const { timezone, missed, graceMs, job } = change.schedule;
    const all = { ...job.options, timezone, missed, graceMs, ...options };
    return this.jobs.schedule(change.id, cronOf(change.schedule), job.script, all);
  }

  async #record<Subject>(
    calls: Call<Subject>[],
    subject: Subject,
    what: string,
    promise: Promise<unknown>,
  ): Promise<CallEnd> {
    const [site, journal] = [this.site, this.#journal];
    const sent = { sentStep: journal.nextStep(), sentAt: site.now() };
    const call: Call<Subject> = { site, subject, ...sent, end: undefined };
    calls.push(call);
    const end = await this.attempt(what, promise);
    call.end = { ...end, step: journal.nextStep(), at: site.now() };
    return end;
  }
}
