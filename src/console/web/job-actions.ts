import type { ChangeAnswer } from "../api-types.ts";
import type {
  AnyQueueStatus,
  CountAnswer,
  FailureRow,
  InspectedState,
  JobKind,
  JobRow,
  QueueRef,
  StepRow,
} from "../queue-types.ts";
import { call } from "./api.ts";
import { confirmed, type Question } from "./confirm.ts";
import { button, type Child } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { counted } from "./format.ts";
import { askForMessage, askForSignal, askForSteps } from "./job-forms.ts";
import { kindCountText, kindsIn } from "./job-kinds.ts";
import type { Page } from "./page.ts";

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
  ...{ verb: "Cancel", done: "canceled", paths: { one: "cancel-job", all: "cancel-jobs" } },
  effect:
    "runs the undo of its steps and is deleted unfinished, and so are its unfinished children. This cannot be reversed.",
};
const REMOVE: Action = {
  ...{ verb: "Remove", done: "removed", paths: { one: "remove-job", all: "remove-jobs" } },
  effect: "is deleted with its data and its result. This cannot be undone.",
};

/** A change to one job that needs input, with the notices for its two outcomes. */
type FormAction = Readonly<Record<"label" | "path" | "done" | "refused", string>>;

const SEND: FormAction = {
  ...{ label: "Send signal…", path: "send-signal", done: "The signal was sent." },
  refused: "The signal was not sent: the job has finished, has it already, or has stopped waiting.",
};
const POST: FormAction = {
  ...{ label: "Post message…", path: "post-message", done: "The message was posted." },
  refused: "The message was not posted, because the job has finished or is gone.",
};
const REWIND: FormAction = {
  ...{ label: "Retry from step…", path: "retry-from-step", done: "The job was retried." },
  refused: "The job was not retried, because it has changed or is gone.",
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

  /** The job's own page passes its `steps`, and also gets the buttons that are rarely needed. */
  ofJob(job: JobRow, steps?: readonly StepRow[]): Child[] {
    const { id, state, waitingFor } = job;
    const waitsFor = (kind: string) =>
      waitingFor?.find((wait) => wait.kind === kind && !wait.isMessage);
    const hasTime = waitingFor === undefined || waitsFor("sleep") !== undefined;
    const offersAll = steps !== undefined && this.#queue.kind === "jobs";
    const takesAny = offersAll && state !== "completed" && state !== "failed";
    const signal = waitsFor("signal")?.name;
    return [
      (takesAny || signal !== undefined) &&
        this.#formButton(SEND, id, () => askForSignal(id, signal ?? "")),
      (takesAny || waitingFor?.some(({ isMessage }) => isMessage)) &&
        this.#formButton(POST, id, () => askForMessage(id)),
      offersAll &&
        state === "failed" &&
        steps.length > 0 &&
        this.#formButton(REWIND, id, () =>
          askForSteps(
            id,
            steps.filter(({ isUndo }) => !isUndo),
          ),
        ),
      ...actionsIn(job.state)
        .filter((action) => action !== RUN || hasTime)
        .map((action) =>
          this.#button(`${labelOf(action, "")}…`, () => this.#changeOne(action, job.id)),
        ),
    ];
  }

  /** `isChosen` says that the user has opened this list. Only then are planned sleeps put at risk. */
  ofKind(status: AnyQueueStatus, kind: JobKind, isChosen: boolean): Child[] {
    const { state, only } = kind;
    const total = status.counts[state] ?? 0;
    const [backingOff, sleeping] = kindsIn("delayed").map((one) => kindCountText(status, one));
    const both = `This applies to all delayed jobs: ${sleeping} sleeping and ${backingOff} backing off.`;
    if (kindCountText(status, kind) === "0") return [];
    if (only === undefined)
      return actionsIn(state).map((action) =>
        this.#bulkButton([action.paths.all], { state }, action.done, {
          title: `${action.verb} all ${state} jobs?`,
          text: `The queue has ${counted(total, `${state} job`)} now. Each ${action.effect}`,
          action: `${action.verb} all`,
        }),
      );
    const run =
      only === "backoff"
        ? this.#bulkButton(["end-backoffs"], {}, RUN.done, {
            title: "Retry the jobs that are backing off?",
            text: `Each job that waits after a failed attempt (${backingOff} now) uses its next attempt at once, so fix the cause first. Sleeping jobs are left alone.`,
            action: "Retry all now",
          })
        : isChosen &&
          this.#bulkButton([RUN.paths.all], {}, RUN.done, {
            title: "End all planned sleeps early?",
            text: `A job that was meant to wait for 30 days continues now, which cannot be undone. ${both} Waits for signals, messages and children continue.`,
            action: "End all sleeps early",
          });
    // Above the jobs that back off, this button would seem to spare the sleeping ones.
    const cancel =
      isChosen &&
      (only === "planned" || sleeping === "0") &&
      this.#bulkButton([CANCEL.paths.all], { state }, CANCEL.done, {
        title: "Cancel all delayed jobs?",
        text: `${both} Each ${CANCEL.effect}`,
        action: "Cancel all delayed",
      });
    return [run, cancel];
  }

  ofFailure({ key, step }: FailureRow, cause: string): Child {
    // In the other order, a retried job that fails at once would have its new backoff ended too.
    return this.#bulkButton(["run-failure", "retry-failure"], { failure: key }, RETRY.done, {
      title: "Retry all jobs with this cause?",
      text:
        "Failed jobs get new attempts, and jobs that are backing off use their next attempt at once. " +
        "Finished steps do not run again. A job that may have undone some of them stays failed; retry it on its own page.",
      subject: step === undefined ? cause : `${cause}\nin step ${nameLabel(step)}`,
      action: "Retry these",
    });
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

  #bulkButton(paths: readonly string[], fields: object, done: string, question: Question): Child {
    return this.#button(`${question.action}…`, async () => {
      if (
        !(await confirmed({ subject: nameLabel(this.#queue.name), dismiss: "Back", ...question }))
      )
        return;
      this.#page.say("Working on it. The counts show the progress.");
      let total = 0;
      const outcome = () => `${counted(total, "job was", "jobs were")} ${done}`;
      try {
        for (const path of paths)
          total += (await call<CountAnswer>(path, { ...this.#queue, ...fields })).count;
      } catch (error) {
        if (total > 0 && error instanceof Error)
          error.message = `${outcome()}, but then ${error.message}`;
        throw error;
      }
      this.#page.say(`${outcome()}.`);
    });
  }

  /** Makes a button that opens a form, and sends its fields. */
  #formButton(
    { label, path, done, refused }: FormAction,
    id: string,
    ask: () => Promise<object | undefined>,
  ): Child {
    return this.#button(label, async () => {
      const fields = await ask();
      if (fields === undefined) return;
      const { changed } = await call<ChangeAnswer>(path, { ...this.#queue, id, ...fields });
      this.#page.say(changed ? done : refused, changed ? "good" : "bad");
    });
  }
}

function labelOf(action: Action, object: string): string {
  return action.verb + object + (action === RUN ? " now" : "");
}
