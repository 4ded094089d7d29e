import type { ChangeAnswer } from "../src/api-types.js";
import type { CountAnswer, InspectedState, JobRow, QueueRef } from "../src/queue-types.js";
import { call } from "./api.js";
import { confirmed } from "./confirm.js";
import { button, type Child, element } from "./element.js";
import { nameLabel } from "./escapes.js";
import { counted } from "./format.js";
import type { Page } from "./page.js";

/** A change to one job, or to all in a state. */
interface Action {
  readonly verb: string;
  readonly done: string;
  readonly paths: { readonly one: string; readonly all: string };
  /** The effect on each job. */
  readonly effect: string;
}

const RETRY: Action = {
  ...{ verb: "Retry", done: "retried", paths: { one: "retry-job", all: "retry-jobs" } },
  effect: "goes to the back of the queue, and runs again.",
};
const RUN: Action = {
  ...{ verb: "Run", done: "moved to waiting", paths: { one: "run-job", all: "run-jobs" } },
  effect:
    "stops waiting for its time, and goes to the back of the queue. Waits for signals and children continue.",
};
const CANCEL: Action = {
  ...{ verb: "Cancel", done: "canceled", paths: { one: "cancel-job", all: "remove-jobs" } },
  effect: "is deleted unfinished, and so are its unfinished children. This cannot be undone.",
};
const REMOVE: Action = {
  ...{ verb: "Remove", done: "removed", paths: { one: "remove-job", all: "remove-jobs" } },
  effect: "is deleted with its data and its result. This cannot be undone.",
};

function actionsIn(state: InspectedState): readonly Action[] {
  if (state === "failed") return [RETRY, REMOVE];
  if (state === "completed") return [REMOVE];
  return state === "delayed" ? [RUN, CANCEL] : [CANCEL];
}

/** Makes the buttons that change a queue and its jobs. A read-only console gets none. */
export class JobActions {
  readonly #page: Page;
  readonly #queue: QueueRef;
  readonly #onChanged: () => void;

  constructor(page: Page, queue: QueueRef, onChanged: () => void) {
    this.#page = page;
    this.#queue = queue;
    this.#onChanged = onChanged;
  }

  pause(isPaused: boolean): Child {
    return this.#button(isPaused ? "Resume" : "Pause", async () => {
      await call("pause-queue", { ...this.#queue, paused: !isPaused });
      this.#page.say(
        isPaused ? "The queue was resumed." : "The queue is paused. Active jobs will finish.",
      );
    });
  }

  /** `offersSignal` also offers a signal to a job that does not wait for one yet. */
  ofJob(job: JobRow, offersSignal = false): Child[] {
    const waitsFor = (kind: string) =>
      job.waitingFor?.find((wait) => wait.kind === kind && !wait.isMessage);
    const hasTime = job.waitingFor === undefined || waitsFor("sleep") !== undefined;
    const isOpen = job.state !== "completed" && job.state !== "failed";
    const signal = waitsFor("signal")?.name;
    const takesSignal =
      signal !== undefined || (offersSignal && isOpen && this.#queue.kind === "jobs");
    return [
      takesSignal && this.#button("Send signal…", () => this.#sendSignal(job.id, signal ?? "")),
      ...actionsIn(job.state)
        .filter((action) => action !== RUN || hasTime)
        .map((action) =>
          this.#button(`${labelOf(action, "")}…`, () => this.#changeOne(action, job.id)),
        ),
    ];
  }

  ofState(state: InspectedState, total: number): Child[] {
    return (total === 0 ? [] : actionsIn(state)).map((action) =>
      this.#button(`${labelOf(action, " all")}…`, () => this.#changeAll(action, state, total)),
    );
  }

  #button(text: string, run: () => Promise<void>): Child {
    if (this.#page.session.level !== "full") return undefined;
    const made = button(text, () => this.#page.attempt(() => run().finally(this.#onChanged)));
    // A button must not turn into another under the pointer.
    made.dataset.key = text === "Resume" ? "Pause" : text;
    return made;
  }

  async #changeOne(action: Action, id: string): Promise<void> {
    const label = labelOf(action, " job");
    const question = {
      title: `${labelOf(action, " this job")}?`,
      text: `The job ${action.effect}`,
    };
    if (!(await confirmed({ ...question, subject: nameLabel(id), action: label, dismiss: "Back" })))
      return;
    const { changed } = await call<ChangeAnswer>(action.paths.one, { ...this.#queue, id });
    if (changed) this.#page.say(`The job was ${action.done}.`);
    else
      this.#page.say(`The job was not ${action.done}, because it has changed or is gone.`, "bad");
  }

  async #changeAll(action: Action, state: InspectedState, total: number): Promise<void> {
    const isSure = await confirmed({
      title: `${labelOf(action, ` all ${state} jobs`)}?`,
      text: `The queue has ${counted(total, `${state} job`)} now. Each ${action.effect}`,
      subject: nameLabel(this.#queue.name),
      action: labelOf(action, " all"),
      dismiss: "Back",
    });
    if (!isSure) return;
    this.#page.say("Working on it. The counts show the progress.");
    const { count } = await call<CountAnswer>(action.paths.all, { ...this.#queue, state });
    this.#page.say(`${counted(count, "job was", "jobs were")} ${action.done}.`);
  }

  async #sendSignal(id: string, awaited: string): Promise<void> {
    const name = element("input", { required: true });
    // An input would drop the line breaks of a name.
    name.value = awaited;
    const shown = name.value;
    const value = element("textarea", { rows: "3", placeholder: '{"by": "ann"}' });
    const isValid = (): boolean => {
      value.setCustomValidity(isJson(value.value) ? "" : 'Enter JSON, such as true or "text".');
      return name.reportValidity() && value.reportValidity();
    };
    const fields = [
      element("label", {}, "Signal", name),
      element("label", {}, "Value, as JSON", value),
    ];
    const text = "The job gets the value from waitFor. Each signal can be sent only once.";
    const question = { title: "Send a signal", text, subject: nameLabel(id), action: "Send" };
    if (!(await confirmed({ ...question, form: { fields, isValid } }))) return;
    const signal = { id, signal: name.value === shown ? awaited : name.value, value: value.value };
    const { changed } = await call<ChangeAnswer>("send-signal", { ...this.#queue, ...signal });
    if (changed) this.#page.say("The signal was sent.");
    else
      this.#page.say(
        "The signal was not sent: the job has finished, has it already, or has stopped waiting.",
        "bad",
      );
  }
}

function labelOf(action: Action, object: string): string {
  return action.verb + object + (action === RUN ? " now" : "");
}

/** An empty text is sent as `null`. */
function isJson(text: string): boolean {
  try {
    JSON.parse(text.trim() || "null");
    return true;
  } catch {
    return false;
  }
}
