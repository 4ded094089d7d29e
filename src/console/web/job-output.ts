import type { OutputAnswer, OutputEntry, QueueRef } from "../queue-types.ts";
import { outputTail } from "../queues/output-tail.ts";
import { call } from "./api.ts";
import { element, note, update } from "./element.ts";
import { time } from "./format.ts";
import type { Job } from "./job-timeline.ts";
import { type Passage, passagesOf, passageText } from "./output-passages.ts";
import type { Page } from "./page.ts";
import { isLasting, type PollingView, pollingView } from "./polling.ts";
import { stepName } from "./queue-links.ts";

const everyMs = 400;
const passagesShown = 200;

/** The card with the end of a job's output. It stays hidden while there is none. */
export class JobOutput {
  readonly root: HTMLElement;
  readonly #queue: QueueRef;
  readonly #polling: PollingView;
  readonly #splits = element("input", { type: "checkbox" });
  #job: Job | null = null;
  #entries: OutputEntry[] = [];
  #after: string | undefined;
  #isCut = false;
  #isBehind = false;
  /** The job as it was before the last read. An idle job that has not changed has nothing new. */
  #readFor: string | undefined;

  constructor(page: Page, queue: QueueRef) {
    this.#queue = queue;
    this.#polling = pollingView(page, () => this.#read(), everyMs);
    Object.assign(this.#polling.root, { className: "output", tabIndex: 0 });
    this.#splits.onchange = () => this.#draw();
    const choice = element(
      "label",
      { class: "check actions note" },
      this.#splits,
      "One value per line",
    );
    this.root = element(
      "section",
      { class: "card", "aria-label": "Output", hidden: true },
      element("header", { class: "heading" }, element("h2", {}, "Output"), choice),
      this.#polling.root,
    );
  }

  /** Takes the job as the page has just read it. Another job may have taken over its id. */
  follow(job: Job | null): void {
    const isOther = job?.addedAt !== this.#job?.addedAt;
    this.#job = job;
    if (!isOther) return;
    [this.#entries, this.#after, this.#isCut, this.#readFor] = [[], undefined, false, undefined];
    this.#draw();
    this.#polling.reload();
  }

  close(): void {
    this.#polling.close();
  }

  async #read(): Promise<void> {
    const job = this.#job;
    if (job === null) return;
    const version = [job.state, job.startedAt, job.finishedAt, job.runAt, job.steps.length].join();
    if (job.state !== "active" && version === this.#readFor && !this.#isBehind) return;
    const fields = { ...this.#queue, id: job.id, after: this.#after };
    const { entries, isCut, next, more } = await call<OutputAnswer>("job-output", fields).catch(
      (error: unknown) => {
        // The card shows an error that will not pass.
        if (isLasting(error)) this.root.hidden = false;
        throw error;
      },
    );
    if (job.addedAt !== this.#job?.addedAt) return;
    [this.#readFor, this.#isBehind] = [version, more];
    if (next === undefined) return;
    const all = isCut ? entries : this.#entries.concat(entries);
    [this.#entries, this.#after] = [outputTail(all), next];
    this.#isCut ||= isCut || this.#entries.length < all.length;
    this.#draw();
    if (more) this.#polling.reload();
  }

  #draw(): void {
    const box = this.#polling.root;
    // A reader who has scrolled up stays there.
    const isAtEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 24;
    const passages = passagesOf(this.#entries);
    this.root.hidden = passages.length === 0;
    update(
      box,
      (this.#isCut || passages.length > passagesShown) &&
        note("This is only the end of the output. queue.output(id) reads all of it."),
      ...passages.slice(-passagesShown).map((one) => passageBlock(one, this.#splits.checked)),
      this.#isBehind && note("Loading newer output …"),
    );
    if (isAtEnd) box.scrollTop = box.scrollHeight;
  }
}

function passageBlock(passage: Passage, splitsAll: boolean): HTMLElement {
  const [first] = passage.entries;
  const { step, at } = first;
  if (first.kind === "restart") {
    const subject = step === undefined ? ["The handler"] : ["Step ", stepName(step)];
    return element("p", { class: "break" }, ...subject, ` started over at ${time(at)}.`);
  }
  if (first.kind === "dropped") {
    const why =
      first.reason === "limit" ? "the output has reached its limit" : "the store refused them";
    return element("p", { class: "break" }, `Values are missing here, because ${why}.`);
  }
  return element(
    "div",
    { class: passage.isOutdated ? "passage outdated" : "passage" },
    element(
      "p",
      { class: "note title", title: time(at) },
      step !== undefined && stepName(step),
      passage.isOutdated && element("span", { class: "state warn" }, "outdated"),
    ),
    element("pre", {}, passageText(passage, splitsAll)),
  );
}
