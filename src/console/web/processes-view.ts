import type { ProcessesAnswer, SharerEntry } from "../api-types.ts";
import { call } from "./api.ts";
import { element, emptyState, table, update } from "./element.ts";
import { counted, time } from "./format.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { processLabel } from "./process-label.ts";

/** Lists the host of the data directory and its guests. */
export function processesView(page: Page): View {
  const isCommand = page.session.directory !== undefined && !page.session.mounted;
  return pollingView(page, async (root) => {
    const answer = await call<ProcessesAnswer>("processes");
    const { host, guests, more } = answer;
    const row = (role: string, { process, self }: SharerEntry, since: number | null): HTMLElement =>
      element(
        "tr",
        { class: role === "host" ? "holds" : undefined },
        element("td", {}, element("span", { class: "state" }, role)),
        element(
          "td",
          {},
          processLabel(process),
          " ",
          self &&
            page.session.directory !== undefined &&
            element("span", { class: "self" }, isCommand ? "this console" : "serves this page"),
        ),
        element("td", { class: "number", "data-label": "since" }, since !== null && time(since)),
      );
    const rows = [
      ...(host === null ? [] : [row("host", host, host.since)]),
      ...guests.map((guest) => row("guest", guest, null)),
    ];
    if (rows.length === 0) return update(root, emptyState("This node has no data directory"));
    update(
      root,
      element(
        "p",
        { class: host?.silent ? "summary error" : "summary" },
        summaryOf(answer, isCommand),
      ),
      table(["", "Process", "Host since"], rows, "rows processes"),
      more && element("p", { class: "note" }, "The list is truncated."),
    );
  });
}

function summaryOf({ host, guests }: ProcessesAnswer, isCommand: boolean): string {
  if (host === null) return "No process is the host. A guest is taking over.";
  if (host.silent)
    return "The host is suspended or blocked. Its guests wait until it responds or exits.";
  if (host.self && isCommand) {
    return "This console has opened the store itself. It hands over as soon as an application starts.";
  }
  return `The host runs the store and has ${counted(guests.length, "guest")}.`;
}
