import type { AnyQueueStatus, FailureRow, FailuresAnswer, QueueRef } from "../queue-types.ts";
import { call } from "./api.ts";
import { button, type Child, element, note, table, update } from "./element.ts";
import { oneLine } from "./escapes.ts";
import { count, counted, relative, time } from "./format.ts";
import type { JobActions } from "./job-actions.ts";
import { mayHaveFailures } from "./job-kinds.ts";
import type { Page } from "./page.ts";
import { pollingView } from "./polling.ts";
import { queueHref, stepName } from "./queue-links.ts";

const everyMs = 5_000;
const groupsShown = 6;

/** The table of a queue's causes of failure. It reads nothing while no job is failing. */
export function failureGroups(page: Page, queue: QueueRef, actions: JobActions) {
  let selected: string | undefined;
  let [isNeeded, showsAll, deep] = [false, false, false];
  const footer = (answer: FailuresAnswer): Child[] => {
    if (selected !== undefined)
      return [element("a", { href: queueHref(queue) }, "Show all causes and jobs")];
    const { groups, omittedGroups, isComplete } = answer;
    const isShort = !showsAll && groups.length > groupsShown;
    return [
      isShort &&
        button(`Show ${counted(groups.length - groupsShown, "rarer cause")}`, () => {
          showsAll = true;
          view.reload();
        }),
      !isShort &&
        omittedGroups > 0 &&
        note(`${counted(omittedGroups, "rarer cause is", "rarer causes are")} left out.`),
      scanNote(answer),
      !(isComplete || deep) &&
        button("Count more", () => {
          deep = true;
          view.reload();
        }),
    ];
  };
  const draw = async (root: HTMLElement): Promise<void> => {
    if (!isNeeded) return update(root);
    const answer = await call<FailuresAnswer>("queue-failures", { ...queue, deep });
    const rows = answer.groups
      .filter(({ key }, at) =>
        selected === undefined ? showsAll || at < groupsShown : key === selected,
      )
      .map((group) => groupRow(queue, group, answer.isComplete, actions));
    if (rows.length === 0 && answer.isComplete) return update(root);
    update(
      root,
      element(
        "section",
        { class: "card", "aria-label": "Causes of failure" },
        element(
          "h2",
          {},
          selected === undefined ? "Causes of failure" : "The selected cause of failure",
        ),
        rows.length === 0 && note("None found so far."),
        rows.length > 0 &&
          table(
            ["Error", "Step", "Backing off", "Failed", "Since at least", "Latest", ""],
            rows,
            "rows failures",
          ),
        element("div", { class: "pager" }, ...footer(answer)),
      ),
    );
  };
  const view = pollingView(page, draw, everyMs);
  const follow = (status: AnyQueueStatus | null, failure: string | undefined): void => {
    const needs = status !== null && mayHaveFailures(status);
    if (needs === isNeeded && failure === selected) return;
    [isNeeded, selected] = [needs, failure];
    view.reload();
  };
  return { ...view, follow };
}

function groupRow(
  queue: QueueRef,
  group: FailureRow,
  isComplete: boolean,
  actions: JobActions,
): HTMLElement {
  const { key, step, pattern, example } = group;
  const jobs = (label: string, total: number) =>
    element(
      "td",
      { class: "number", "data-label": label },
      element(total > 0 ? "strong" : "span", {}, count(total), !isComplete && "+"),
    );
  const when = (label: string, at: number) =>
    element("td", { class: "number", "data-label": label, title: time(at) }, relative(at));
  return element(
    "tr",
    { "data-key": key },
    element(
      "td",
      { class: "why" },
      causeLink(queue, group),
      pattern.includes("*") &&
        element("p", { class: "note clipped" }, `such as: ${oneLine(example)}`),
    ),
    element("td", { "data-label": "step" }, step !== undefined && stepName(step)),
    jobs("backing off", group.backingOff),
    jobs("failed", group.failed),
    when("first", group.firstAt),
    when("latest", group.lastAt),
    element(
      "td",
      {},
      element("div", { class: "actions" }, actions.ofFailure(group, causeText(group))),
    ),
  );
}

/** Names a cause, and leads to its jobs. */
export function causeLink(queue: QueueRef, group: FailureRow): HTMLElement {
  return element("a", { href: queueHref(queue, { failure: group.key }) }, causeText(group));
}

function causeText({ name, code, pattern, cause }: FailureRow): string {
  const details = [code, cause].filter((one) => one && !pattern.includes(one)).join(", ");
  return oneLine(`${name}: ${pattern}${details && ` (${details})`}`);
}

export function scanNote({ isComplete, scanned, total }: FailuresAnswer): Child {
  return (
    !isComplete &&
    note(`Counted among ${count(scanned)} of ${count(total)} failed and delayed jobs.`)
  );
}
